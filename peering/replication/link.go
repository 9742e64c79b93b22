package replication

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// link keeps one region imported. Its goroutine opens a session with the best upstream, reads
// it until it fails, and starts over. While a local replica relays the stream, or the upstream has
// no Raft leader, a second goroutine looks for a better upstream.
//
// A session is one gRPC stream. Its upstream is either "direct", a replica of that region, or a "relay", a replica of the local
// region that passes on its own copy. The session's receiver turns events into snapshots and deltas, and the sink stores them.
//
// A link keeps these invariants. [receiver] has those of the data.
//
//   - Only the goroutine of run writes to the sink, from one session at a time. The second goroutine only opens a session, and
//     follow waits for it to end. A new session reads the sink's version again before its first event.
//   - A broken session takes nothing away. The sink keeps its last version, and the link tries again until it is stopped.
//   - A session gives way to a better upstream only after that has sent its hello, so the link never gives up a working stream
//     for one that may not open.
//   - After a gap or a differing digest, every session that connect opens requests a snapshot, until one has caught up.
//   - The link is synced only if a heartbeat has confirmed the sink's version, and the region was heard from within the stall
//     timeout. A relay cannot make old data look fresh, because its events count only from when it last heard the region.
//   - mu guards the fields below it, and is never held during a call to the network or the sink.
type link struct {
	im     *Importer
	region string
	log    *slog.Logger
	wake   chan struct{}
	stop   context.CancelCauseFunc

	mu               sync.Mutex
	upstreamSelector *upstreamSelector
	initialSync      bool // the first session uses a local relay, if one has the data
	full             bool // the next session must request a snapshot
	stalls           int  // sessions that stalled since the link was last caught up
	current          *session
	caughtUp         bool
	workingUpstream  string          // the upstream with which it last caught up, until that one fails
	newErrors        rate.Sometimes  // limits the log lines about a link that stays broken
	heard            time.Time       // see LinkStatus.LastEvent
	cannotHearUs     bool            // the region last reported that it cannot hear us
	target           catalog.Version // see LinkStatus.Announced
	err              error
	removed          uint64     // see LinkStatus.RemovedEpoch
	leaderless       bool       // see LinkStatus.Leaderless
	divergence       divergence // whether the local copy differs from the region at the same version
}

func newLink(im *Importer, region string) *link {
	return &link{
		im:               im,
		region:           region,
		newErrors:        rate.Sometimes{First: 3, Interval: time.Minute},
		log:              im.cfg.Logger.With("region", region),
		wake:             make(chan struct{}, 1),
		upstreamSelector: newUpstreamSelector(im.cfg.RetryBase, im.cfg.RetryLimit),
		initialSync:      true,
		err:              errors.New("no replica has answered yet"),
	}
}

func (l *link) directoryChanged() {
	wait.Wake(l.wake)
}

func (l *link) run(ctx context.Context) {
	var s *session
	for ctx.Err() == nil {
		if s == nil {
			s = l.connect(ctx, ctx, l.preference)
			continue
		}
		s = l.follow(ctx, s)
	}
	if s != nil {
		s.close()
	}
}

// preference returns which upstreams to try first. Local relays are preferred for the initial
// catch-up, and the region's own replicas after that.
func (l *link) preference(candidates []upstream) preference {
	l.initialSync = l.initialSync && l.upstreamSelector.hasUnfailedRelay(candidates)
	if l.initialSync {
		return relaysFirst
	}
	return directFirst
}

// connect tries upstreams until one responds. It returns nil if ctx ends first. The session lasts until sessionCtx ends.
func (l *link) connect(ctx, sessionCtx context.Context, prefer func([]upstream) preference) *session {
	for ctx.Err() == nil {
		up, full, wait, ok := l.choose(prefer)
		if !ok {
			l.sleep(ctx, wait)
			continue
		}
		s, err := l.open(ctx, sessionCtx, up, full)
		if err == nil {
			return s
		}
		if ctx.Err() == nil {
			l.failed(up, err)
		}
	}
	return nil
}

// choose picks the next upstream, and says whether to request a snapshot. If none is ready, wait is the time until one is.
func (l *link) choose(prefer func([]upstream) preference) (up upstream, full bool, wait time.Duration, ok bool) {
	candidates, now := l.im.candidates(l.region), l.im.cfg.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	up, wait, ok = l.upstreamSelector.pick(now, candidates, prefer(candidates), l.im.cfg.Random)
	if ok {
		l.upstreamSelector.tried(up, now)
	}
	return up, l.full, wait, ok
}

// sleep waits until an upstream may be tried again or the directory changes.
func (l *link) sleep(ctx context.Context, wait time.Duration) {
	if wait <= 0 { // no upstream is known
		wait = l.im.cfg.RetryLimit
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-l.wake:
	case <-timer.C:
	}
}

// follow applies a session's events until it ends. Meanwhile it looks for a better upstream, if this one is a relay or has lost
// its Raft leader. It returns the session with the better upstream, or nil.
func (l *link) follow(ctx context.Context, s *session) *session {
	l.begin(s)
	next := make(chan *session, 1)
	seeking, stop := context.WithCancel(ctx)
	if s.up.relays {
		go func() { next <- l.findDirectUpstream(seeking, ctx, s) }()
	} else {
		go func() { next <- l.findUpstreamWithLeader(seeking, ctx, s) }()
	}
	err := l.drain(s)
	s.close()
	stop()
	better := <-next
	if better == nil && ctx.Err() == nil {
		l.failed(s.up, err)
		if l.im.cfg.Broke != nil && !s.up.relays {
			l.im.cfg.Broke(l.region)
		}
	}
	l.end(better != nil)
	return better
}

// findDirectUpstream finds a direct upstream to replace a relay. It lets the relay finish the
// initial catch-up, and then ends the relay's session.
func (l *link) findDirectUpstream(ctx, sessionCtx context.Context, relay *session) *session {
	select {
	case <-ctx.Done():
		return nil
	case <-relay.caughtUp:
	}
	s := l.connect(ctx, sessionCtx, func([]upstream) preference { return directOnly })
	if s != nil {
		relay.cancel(errDirectUpstream)
	}
	return s
}

// findUpstreamWithLeader replaces an upstream that has lost its Raft leader. That replica may be cut off from its own region,
// and would then confirm its old data in every heartbeat. If the whole region has no leader, the session stays.
func (l *link) findUpstreamWithLeader(ctx, sessionCtx context.Context, current *session) *session {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-current.outdated: // several heartbeats in a row have reported no leader
		}
		for _, up := range l.im.candidates(l.region) {
			if up.relays || up.id() == current.up.id() {
				continue
			}
			s, err := l.open(ctx, sessionCtx, up, false)
			if err == nil && !s.leaderless {
				current.cancel(errLeaderless)
				return s
			}
			if err == nil {
				s.close()
			}
		}
		wait.For(ctx, l.im.cfg.RetryLimit)
	}
}

// drain applies events until the session fails.
func (l *link) drain(s *session) error {
	for {
		ev, err := s.recv()
		if err != nil {
			return err
		}
		e, err := s.receiver.handle(ev)
		if err == nil {
			err = l.apply(s, e)
		}
		if beat := ev.GetHeartbeat(); err == nil && beat != nil {
			s.noteLeader(beat)
			err = l.compareDigests(s, beat)
		}
		if err != nil {
			return err
		}
		relayLostRegion := s.up.relays && s.receiver.age > 2*l.im.cfg.Stall // age is the time since the relay heard from the region
		if relayLostRegion && l.hasSeveralRelays() {                        // another relay may do better
			return errors.New("the relaying replica cannot reach the region either")
		}
		l.updateStatus(s, ev)
	}
}

func (l *link) hasSeveralRelays() bool {
	n := 0
	for _, c := range l.im.candidates(l.region) {
		if c.relays {
			n++
		}
	}
	return n > 1
}

func (l *link) apply(s *session, e effect) error {
	sink, m := l.im.cfg.Sink, l.im.metrics
	switch {
	case e.reset != nil:
		if before := l.im.cfg.BeforeSnapshot; before != nil {
			before(*e.reset)
		}
		if err := sink.resync(*e.reset); err != nil {
			return err
		}
		if e.reset.Repair { // the snapshot has replaced a diverged copy
			s.receiver.repair = false
			l.repaired()
		}
		m.snapshots.WithLabelValues(l.region).Inc()
		l.log.Info("snapshot taken over", "peer", s.up.Name, "version", e.reset.Version.String(), "records", len(e.reset.Records))
	case e.delta != nil:
		if err := sink.Apply(*e.delta); err != nil {
			return err
		}
		m.deltas.WithLabelValues(l.region).Inc()
	default:
		return nil
	}
	s.receiver.held, s.receiver.partial = sink.Version(l.region), sink.Partial(l.region)
	return nil
}

// begin makes a session the current one. It reads the sink's version again, because the previous session may have advanced
// it since this one was opened.
func (l *link) begin(s *session) {
	s.receiver.held, s.receiver.partial = l.im.cfg.Sink.Version(l.region), l.im.cfg.Sink.Partial(l.region)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = s
	l.target = s.receiver.target
	l.removed = 0
	l.caughtUp = l.caughtUp && s.receiver.caughtUp()
	if !s.up.relays {
		l.heard, l.cannotHearUs = l.im.cfg.Now(), false
	}
}

func (l *link) updateStatus(s *session, ev *pb.WatchEvent) {
	now := l.im.cfg.Now()
	l.im.metrics.bytes.WithLabelValues(l.region).Add(float64(s.receiver.eventBytes))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.target = s.receiver.target
	l.leaderless = s.leaderlessBeats > 0
	// The region counts as heard from with every event of a direct upstream. Through a relay, only a heartbeat says when that was.
	relayHasHeard := ev.GetHeartbeat() != nil && s.receiver.age < ageNeverHeard
	heard := now.Add(-s.receiver.age)
	if (!s.up.relays || relayHasHeard) && heard.After(l.heard) {
		l.heard = heard
	}
	// The link counts as caught up only at a heartbeat, which the server sends after its backlog.
	if ev.GetHeartbeat() == nil || !s.receiver.caughtUp() {
		return
	}
	if !l.caughtUp {
		l.log.Info("link synced", "peer", s.up.Name, "direct", !s.up.relays, "version", s.receiver.held.String())
	}
	l.caughtUp = true
	l.initialSync, l.full = false, false
	l.stalls, l.err = 0, nil
	l.workingUpstream = s.up.Name
	l.upstreamSelector.worked(s.up)
	s.markCaughtUp()
}

// end records that the link has no session. If a better session replaces it at once, the link stays caught up.
func (l *link) end(replaced bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = nil
	l.caughtUp = l.caughtUp && replaced
}

// failed records that a connection to an upstream could not be opened, or was lost.
func (l *link) failed(up upstream, err error) {
	random, now := l.im.cfg.Random(), l.im.cfg.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.upstreamSelector.failed(up, now, random)
	if errors.Is(err, catalog.ErrGap) {
		l.full = true
		l.im.metrics.resyncs.WithLabelValues(l.region).Inc()
	}
	if errors.Is(err, errStalled) {
		l.stalls++
	}
	l.cannotHearUs = l.cannotHearUs || errors.Is(err, errUnheard)
	if removed, ok := errors.AsType[*RemovedError](err); ok {
		l.removed = removed.Epoch
	}
	// Only the loss of an upstream that has worked is a warning. A new region's link fails until its agent starts, and the
	// problem region-unknown reports one that keeps failing.
	level := slog.LevelDebug
	switch {
	case up.Name == l.workingUpstream:
		level = slog.LevelWarn
		l.workingUpstream = ""
	case l.err == nil || l.err.Error() != err.Error():
		l.newErrors.Do(func() { level = slog.LevelInfo })
	}
	l.log.Log(context.Background(), level, "link broken", "peer", up.Name, "direct", !up.relays, "error", err)
	l.err = err
}

// stallTimeout returns how long the next session may be idle. It grows while sessions stall before
// catching up, because one message can take long on a slow link.
func (l *link) stallTimeout() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.im.cfg.Stall << min(l.stalls, 3) // at most eight times as long
}

// lastHeard returns when the region was last heard from. It is zero if that never happened, or if the region cannot hear this one.
func (l *link) lastHeard() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cannotHearUs {
		return time.Time{}
	}
	return l.heard
}

func (l *link) status() LinkStatus {
	version, now := l.im.cfg.Sink.Version(l.region), l.im.cfg.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	st := LinkStatus{
		Region:       l.region,
		Version:      version,
		Announced:    l.target,
		LastEvent:    l.heard,
		RemovedEpoch: l.removed,

		Leaderless:     l.leaderless,
		Diverged:       l.divergence.open,
		LastDivergence: l.divergence.found,
	}
	if l.current != nil {
		st.Upstream, st.Direct = l.current.up.Name, !l.current.up.relays
	}
	st.Synced = l.caughtUp && version.Compare(l.target) >= 0 && now.Sub(l.heard) <= l.im.cfg.Stall
	if !st.Synced {
		st.Error = l.unsyncedReason()
	}
	return st
}

func (l *link) unsyncedReason() string {
	switch {
	case l.err != nil:
		return l.err.Error()
	case l.caughtUp:
		return "the region has not responded recently, or some of its changes have not arrived yet"
	}
	return "catching up"
}
