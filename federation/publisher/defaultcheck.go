package publisher

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/defaultcheckpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

// An endpoint that is listed without a health check gets a default check, so that it fails over too. But nobody has prepared the
// endpoint's firewall for it. That may admit only some replicas, or none, or limit their connections. So the owner asks the cluster's
// other replicas before it believes a failure (secondopinion.go), and silence counts only from a replica that has a [probe.Proof].
//
// The first success is published as a health change, although the endpoint was healthy already. The next owner therefore knows of it.
// An endpoint that has never passed is published as unknown.
//
// These checks have a prober of their own. Nobody has asked for them, so they must not delay the other checks or a replica's start.

const (
	// defaultChecksPerSecond limits the default checks of a cluster. With more endpoints, each is checked less often.
	defaultChecksPerSecond = 100
	// slowInterval stays below "ufw limit", which rejects the sixth connection in 30 s, and counts a rejected one twice.
	slowInterval = 12 * time.Second
	// limitEndsWithin is how long such a limit may go on rejecting the slow probes.
	limitEndsWithin = time.Minute
	// unprovenAfter is how long an endpoint keeps its health after the last replica that could reach it has stopped.
	unprovenAfter = 5 * time.Minute
	// refusalsWithin is how long a host may withhold the error for a closed UDP port, because it limits the rate of those errors.
	refusalsWithin = 10 * time.Second
)

// defaultChecker makes the default checks of a cluster.
type defaultChecker struct {
	defaultcheckpb.UnimplementedDefaultCheckServer
	*Publisher
	once func(context.Context, probe.Target) error

	statesMu sync.Mutex
	states   map[probe.Target]*defaultState
}

// defaultState is what this replica knows of one target.
type defaultState struct {
	proof probe.Proof
	// isOld is true from the second round of [defaultChecker.prove] that lists the target. Only that loop uses it.
	isOld bool

	// checking guards the other fields. A check can still be in flight when its target is removed and added again.
	checking            sync.Mutex
	probedAt, refusedAt time.Time
	// The target is probed at slowInterval until slowUntil. Each such period is twice as long as the last.
	slowUntil time.Time
	slowFor   time.Duration
	failures  failureSeries
}

// failureSeries describes this replica's failed probes since its last success.
type failureSeries struct {
	since, askedAt time.Time
	others         opinion
	overruled      int
}

func (d *defaultChecker) stateOf(t probe.Target) *defaultState {
	d.statesMu.Lock()
	defer d.statesMu.Unlock()
	s := d.states[t]
	if s == nil {
		s = &defaultState{}
		d.states[t] = s
	}
	return s
}

// check is the [probe.Options.Once] of the default prober.
func (d *defaultChecker) check(ctx context.Context, t probe.Target) error {
	s := d.stateOf(t)
	if !s.checking.TryLock() {
		return probe.ErrNoResult
	}
	defer s.checking.Unlock()
	if time.Now().Before(s.slowUntil) && time.Since(s.probedAt) < slowInterval {
		return probe.ErrNoResult
	}
	now := time.Now()
	s.probedAt = now
	err := d.once(ctx, t)
	counts := s.proof.Note(err)
	refused := errors.Is(err, syscall.ECONNREFUSED)
	switch {
	case ctx.Err() != nil || probe.IsInconclusive(err):
		return err
	case t.IsUDP && refused:
		s.refusedAt = now
	case t.IsUDP && now.Sub(s.refusedAt) < refusalsWithin:
		return probe.ErrNoResult
	case err == nil, t.IsUDP && !counts: // a firewall that admits only UDP leaves no other sign of life than the lack of a refusal
		s.failures = failureSeries{}
		return nil
	}

	f := &s.failures
	if f.since.IsZero() {
		f.since = now
	}
	if f.others.passes || now.Sub(f.askedAt) >= slowInterval { // the others must not trip a limit too
		f.askedAt = now
		f.others = d.askOthers(ctx, t.Key)
	}
	rejected := errors.Is(err, probe.ErrRejected)
	published := d.Catalog.HealthResult(t.Set, t.Endpoint)
	switch {
	case f.others.passes:
		if f.overruled++; f.overruled > 1 { // once may be a lost packet
			s.slowDown(now)
		}
		return nil
	case f.others.hasReached:
	case counts && rejected: // these probes may have tripped a limit, and no other replica can tell
		s.slowDown(now)
		if now.Sub(f.since) < limitEndsWithin {
			return probe.ErrNoResult
		}
		return err
	case counts:
	case published == catalog.Unknown:
		return probe.ErrUnproven
	case published != catalog.Healthy: // an earlier owner has seen it fail
	case !rejected && (refused || d.isOnlyReplica()): // the host has said so itself, or this replica had reached it before a restart
	case now.Sub(f.since) >= unprovenAfter:
		return probe.ErrUnproven
	default:
		return probe.ErrNoResult
	}
	s.probedAt = time.Time{} // the failure is confirmed at the usual pace
	return err
}

func (s *defaultState) slowDown(now time.Time) {
	if now.After(s.slowUntil) {
		s.slowFor = wait.Backoff(s.slowFor, 10*time.Minute, 24*time.Hour)
		s.slowUntil = now.Add(s.slowFor)
	}
}

// defaultTargets returns the default checks of a set. An endpoint outside [Config.DefaultCheckNetworks] has none, and is in
// restored if an earlier check has withdrawn it.
func (p *Publisher) defaultTargets(b *catalog.Backend) (targets []probe.Target, restored []catalog.HealthChange) {
	if !b.Set.HasDefaultCheck() {
		return nil, nil
	}
	for i := range b.Set.Endpoints {
		e := &b.Set.Endpoints[i]
		contains := func(network netip.Prefix) bool { return network.Contains(e.Address) }
		switch {
		case e.Origin != "": // another source reports its health
		case slices.ContainsFunc(p.DefaultCheckNetworks, contains):
			targets = append(targets, probe.DefaultTarget(b.Set, e))
		case b.Reported(i) != e.Health:
			restored = append(restored, catalog.HealthChange{Service: b.Set.Service, Endpoint: e.ID, Health: e.Health})
		}
	}
	return targets, restored
}

// proberOf returns the prober that decides the health of a set's own endpoints, or nil if their source does.
func (p *Publisher) proberOf(set *catalog.EndpointSet) *probe.Prober {
	switch {
	case set.Check != nil:
		return p.prober
	case set.HasDefaultCheck():
		return p.defaultProber
	}
	return nil
}
