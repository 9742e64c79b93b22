package publisher

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

const (
	// foldEvery is how often gossiped health changes are written to Raft. That write is a fold, and until then they are pending.
	foldEvery   = 2 * time.Second
	foldTimeout = 5 * time.Second
	// maxFirstFoldDelay is how long a new owner delays its first fold at most. It is below [catalog.HealthLapse].
	// If a check needs longer to reach its threshold, a failure that was only gossiped can be forgotten until it does.
	maxFirstFoldDelay = 15 * time.Second
	// reemitEvery is how often pending changes are gossiped again while they cannot be folded, so that they
	// do not expire at the receivers.
	reemitEvery = 10 * time.Second
	// maxPending is how many pending changes gossip carries. Above it, receivers are told to pull the full
	// state, at most once in resyncEvery.
	maxPending  = 500
	resyncEvery = 200 * time.Millisecond
)

// gossipState records what a publisher has gossiped.
type gossipState struct {
	sentAt        time.Time             // when all pending changes were last gossiped or folded
	resyncedAt    time.Time             // when the last resync was sent
	pendingResync catalog.HealthVersion // the version of a resync that the rate limit has delayed, or zero
}

// firstSeq returns the first sequence number for health changes. An owner that restarts within its tenure must
// continue above every number that it has used, including those that only other replicas remember. The clock
// in microseconds is ahead of any counter that started from it. If the clock was set back, assignVersions continues
// above the highest number that others report.
func firstSeq() uint64 { return uint64(time.Now().UnixMicro()) }

// emit assigns versions to changes, applies them to the local catalog, and then gossips them.
func (p *Publisher) emit(changes []catalog.HealthChange) {
	p.mu.Lock()
	assigned := p.assignVersions(changes)
	p.mu.Unlock()
	if assigned {
		p.broadcast(changes)
	}
}

// assignVersions assigns versions to changes and applies them to the local catalog, if this replica is the owner: the one that publishes
// its cluster's health in this tenure. The caller must hold the lock, so that a fold sees all of them or none.
func (p *Publisher) assignVersions(changes []catalog.HealthChange) bool {
	if !p.isOwner || len(changes) == 0 {
		return false
	}
	p.seq = p.highestVersion().Seq
	for i := range changes {
		p.seq++
		p.unverified.include(changes[i].Service) // the next call of verify checks this service again
		changes[i].Version = catalog.HealthVersion{Epoch: p.epoch, Tenure: p.owned.tenure, Seq: p.seq}
	}
	p.Catalog.ApplyHealth(catalog.HealthDelta{Cluster: p.Self.Cluster, Changes: changes}, time.Now())
	return true
}

// highestVersion returns the highest version of this tenure, including versions from before a restart that other replicas
// still know. The caller must hold the lock.
func (p *Publisher) highestVersion() catalog.HealthVersion {
	v := catalog.HealthVersion{Epoch: p.epoch, Tenure: p.owned.tenure, Seq: p.seq}
	if seen := p.Catalog.NewestHealth(p.Self.Cluster); seen.Epoch == v.Epoch && seen.Tenure == v.Tenure {
		v.Seq = max(v.Seq, seen.Seq)
	}
	return v
}

func (p *Publisher) broadcast(changes []catalog.HealthChange) {
	if p.Catalog.PendingCount(p.Self.Cluster) <= maxPending {
		p.Gossip.BroadcastHealth(catalog.HealthDelta{Cluster: p.Self.Cluster, Changes: changes})
		return
	}
	p.mu.Lock()
	p.gossiped.pendingResync = changes[len(changes)-1].Version
	p.mu.Unlock()
	p.resync()
}

// resync tells receivers that are behind to pull the full state. It is rate-limited.
func (p *Publisher) resync() {
	p.mu.Lock()
	upTo := p.gossiped.pendingResync
	now := time.Now()
	due := upTo != (catalog.HealthVersion{}) && now.Sub(p.gossiped.resyncedAt) >= resyncEvery
	if due {
		p.gossiped.pendingResync, p.gossiped.resyncedAt = catalog.HealthVersion{}, now
	} else if upTo != (catalog.HealthVersion{}) {
		wait.Wake(p.resyncHeld)
	}
	p.mu.Unlock()
	if due {
		p.Gossip.BroadcastResync(p.Self.Cluster, upTo)
	}
}

// sendPendingResync sends a resync that the rate limit held back.
func (p *Publisher) sendPendingResync(ctx context.Context) {
	for wait.PollIf(ctx, p.resyncHeld, resyncEvery) {
		p.resync()
	}
}

// emitKnownHealth emits the health that the sources and the prober know and the catalog lacks, for the services in
// scope. A new owner uses it to repeat its earlier results in the new tenure.
func (p *Publisher) emitKnownHealth(in scope) {
	if _, owner := p.ownership(); !owner {
		return
	}
	p.emitSourceHealth(in)
	var changes []catalog.HealthChange
	for _, b := range p.backendsIn(in) {
		prober := p.proberOf(b.Set)
		if prober == nil {
			continue
		}
		for i := range b.Set.Endpoints {
			id := b.Set.Endpoints[i].ID
			key := probe.Key{Set: b.Set.SetKey, Endpoint: id}
			h, probed := prober.Health(key)
			hasResult := probed && (h != catalog.Unknown || prober.IsSettled(key))
			h, canTell := p.encode(b.Set, h)
			switch {
			case !hasResult || !canTell:
			case h == b.Reported(i) || b.Health[i] == catalog.Draining: // the catalog agrees, or a probe must not override it
			case !prober.IsSettled(key), h == catalog.Healthy && p.formerOwnerFailed(key):
				// The catalog has a result of a former owner that this replica's probes have not contradicted. To assert the
				// prober's older health could bring a failed endpoint back. If later probes do contradict it, verify corrects it.
				p.mu.Lock()
				p.unverified.include(b.Set.Service)
				p.mu.Unlock()
			default:
				changes = append(changes, catalog.HealthChange{Service: b.Set.Service, Endpoint: id, Health: h})
			}
		}
	}
	p.emit(changes)
}

// encode returns the value that stands for the health in a [probe.Flip], as package catalog lists them. Release 0.8.0 would take a pause or
// an unknown health for something else. While it is in use, ok is false for an endpoint that has never answered. set may be nil.
func (p *Publisher) encode(set *catalog.EndpointSet, h catalog.Health) (_ catalog.Health, ok bool) {
	switch tellsDoubts := p.TellsDoubts(); {
	case h == catalog.Unreached && tellsDoubts && set != nil && set.Check != nil:
		return catalog.Unknown, true
	case h == catalog.Unreached, h == catalog.Degraded && !tellsDoubts:
		return catalog.Unhealthy, true
	default:
		return h, h != catalog.Unknown || tellsDoubts
	}
}

// TellsDoubts returns the latest result of [Config.AllKnowDoubts]. Only an owner keeps it current.
func (p *Publisher) TellsDoubts() bool { return p.tellsDoubts.Load() }

// followReleases publishes the results again when an upgrade has changed their encoding.
func (p *Publisher) followReleases() {
	if _, owner := p.ownership(); !owner || p.AllKnowDoubts == nil {
		return
	}
	if now := p.AllKnowDoubts(); p.tellsDoubts.Swap(now) != now {
		p.emitKnownHealth(everything())
	}
}

// emitSourceHealth is emitKnownHealth for the sources that can be read now.
func (p *Publisher) emitSourceHealth(in scope) {
	p.mu.Lock()
	var changes []catalog.HealthChange
	for _, f := range p.allFeeds() {
		if p.isOwner && f.latest != nil {
			changes = append(changes, p.healthChangesIn(f, in.filter(f.latest.Sets))...) // a failed update has no sets
		}
	}
	assigned := p.assignVersions(changes)
	p.mu.Unlock()
	if assigned {
		p.broadcast(changes)
	}
}

// supersededServices returns the services whose newest health change is from a former owner. A restarted replica may
// receive such a change after it took over, although its own results are newer.
func (p *Publisher) supersededServices() (in scope) {
	mine, owner := p.ownership()
	if !owner {
		return scope{}
	}
	for _, ch := range p.Catalog.PendingHealth(p.Self.Cluster) {
		if ch.Version.Tenure != mine.tenure {
			in.include(ch.Service)
		}
	}
	return in
}

// fold writes the pending changes to Raft. While that fails, they are gossiped again.
func (p *Publisher) fold(ctx context.Context) {
	tooEarly := p.isRelearningHealth()
	p.emitKnownHealth(p.supersededServices())
	p.mu.Lock()
	pending, upTo := p.Catalog.PendingHealth(p.Self.Cluster), p.highestVersion()
	idle := !p.isOwner || len(pending) == 0
	if idle {
		p.gossiped.sentAt = time.Now()
	}
	p.mu.Unlock()
	if idle {
		return
	}
	if tooEarly {
		p.reemit()
		return
	}
	foldCtx, cancel := context.WithTimeout(ctx, foldTimeout)
	defer cancel()
	if err := p.Ledger.FoldHealth(foldCtx, p.Self.Cluster, upTo, pending); err != nil {
		if ctx.Err() == nil && err.Error() != p.lastFoldError {
			p.Log.Warn("could not write health changes to Raft; trying again", "cluster", p.Self.Cluster, "error", err)
		}
		p.lastFoldError = err.Error()
		p.reemit()
		return
	}
	p.lastFoldError = ""
	p.mu.Lock()
	p.gossiped.sentAt = time.Now()
	p.mu.Unlock()
}

// isRelearningHealth reports whether a new owner is still finding out the health of its endpoints.
//
// A fold makes all replicas drop the gossip of earlier owners. But the previous owner, or this replica before a crash, may have
// gossiped a failure that this replica never received. If it folded before it has seen that failure itself, the other replicas
// would return to the stored health, and serve the failed endpoint again. Changes still travel by gossip during the wait.
func (p *Publisher) isRelearningHealth() bool {
	if !time.Now().Before(p.relearnUntil) {
		return false
	}
	p.mu.Lock()
	hasUnreadSource := slices.ContainsFunc(p.Feeds, func(f *Feed) bool { return f.latest == nil })
	p.mu.Unlock()
	if hasUnreadSource || !p.prober.AllSettled() {
		return true
	}
	p.relearnUntil = time.Time{}
	return false
}

// reemit gossips the pending changes again when that is due. It reads them and assigns versions in one step,
// so that an old value cannot overwrite a concurrent change.
func (p *Publisher) reemit() {
	p.mu.Lock()
	now := time.Now()
	var again []catalog.HealthChange
	if now.Sub(p.gossiped.sentAt) >= reemitEvery {
		p.gossiped.sentAt = now
		again = p.Catalog.PendingHealth(p.Self.Cluster)
	}
	assigned := p.assignVersions(again)
	p.mu.Unlock()
	if assigned {
		p.broadcast(again)
	}
}

// formerOwnerFailed reports whether a former owner, which may still be probing, has just gossiped a failure of an endpoint. That
// can be newer than this replica's latest probe.
func (p *Publisher) formerOwnerFailed(key probe.Key) bool {
	owned, _ := p.ownership()
	return slices.ContainsFunc(p.Catalog.PendingHealth(p.Self.Cluster), func(c catalog.HealthChange) bool {
		isFormer := c.Version.Tenure < owned.tenure && c.Version.Tenure%tenureStep == 0
		return isFormer && c.Service == key.Set.Service && c.Endpoint == key.Endpoint && c.Health != catalog.Healthy
	})
}
