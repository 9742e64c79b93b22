// Package takeback gives a restored region what the other regions know of its services since the backup: the endpoints that its
// machines have registered, and the services that operators have applied; see [Applied].
//
// Machines that know only the region's former addresses cannot register again, although their programs still run. The other
// regions have the region's last published state, and lose it with its next epoch. So before that epoch begins, the leader
// copies the registered endpoints from them into Raft. The health owner then holds them like any that it finds there.
package takeback

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/source/setmerge"
)

const (
	// maxAttempts is how often the other regions are asked while none answers. The region then publishes what it has.
	maxAttempts = 3
	// probeFor limits all probes together, and probesAtOnce their number at a time.
	probeFor     = 3 * time.Second
	probesAtOnce = 256
)

// Restorer runs on the leader of a region that waits for a new epoch.
type Restorer struct {
	Region  *consensus.Region
	Members *membership.Members
	Peers   *membership.Peers
	Applied *Applied
	Probe   func(context.Context, probe.Target) error
	Log     *slog.Logger

	unanswered int
	unfinished int // how often the applied services took a whole run
	writing    atomic.Bool
}

// IsWriting reports whether the clusters must stay without a health owner for the moment.
func (r *Restorer) IsWriting() bool { return r.writing.Load() }

// Restore copies the applied services and the registered endpoints from the region with the newest copy. After an error, call it again.
func (r *Restorer) Restore(ctx context.Context) error {
	if err := r.Applied.begin(); err != nil {
		return err
	}
	copied, err := r.fetchNewest(ctx)
	if err != nil {
		if r.unanswered++; r.unanswered < maxAttempts {
			return fmt.Errorf("ask the other regions for the endpoints of this region's machines: %w", err)
		}
		r.Log.Warn("continuing without the endpoints that machines have registered since the backup", "error", err)
	}
	r.unanswered = 0
	if copied == nil {
		return nil
	}
	// The applied services can also follow in the new epoch, but clients would get the old ones meanwhile.
	if r.unfinished < maxAttempts {
		r.Applied.ask(ctx, r.Members.Of(copied.region), 0)
		if err := ctx.Err(); err != nil {
			r.unfinished++
			return fmt.Errorf("take back the applied services: %w", err)
		}
	}
	gone := r.findGone(ctx, copied.sets)
	keys := map[catalog.SetKey]bool{}
	for key := range copied.sets {
		keys[key] = true
	}
	for key := range gone {
		keys[key.Set] = true
	}
	r.writing.Store(true)
	defer r.writing.Store(false)
	tenures := map[string]uint64{} // of the clusters whose lease was taken away
	changed := 0
	for key := range keys {
		if len(r.commandsFor(key, copied.sets[key], gone)) == 0 {
			continue
		}
		switch err := r.write(ctx, key, copied.sets[key], gone, tenures); {
		case errors.Is(err, state.ErrInvalid), errors.Is(err, state.ErrSourceTaken):
			// Another attempt would be rejected too, and one service must not keep the whole region from publishing.
			r.Log.Warn("continuing without the endpoints that machines have registered for a service since the backup",
				"service", key.Service, "cluster", key.Cluster, "error", err)
		case err != nil:
			return fmt.Errorf("restore the registered endpoints of %s: %w", key, err)
		default:
			changed++
		}
	}
	if changed > 0 {
		r.Log.Info("took the endpoints of machines from another region's copy", "peer", copied.region, "services", changed)
	}
	return nil
}

// write stores one service. It first takes the cluster's lease away, because a running health owner would withdraw endpoints
// that it has no lease for. The tenure makes the write fail if the cluster has got another owner meanwhile.
func (r *Restorer) write(ctx context.Context, key catalog.SetKey, copied *catalog.EndpointSet, gone map[probe.Key]bool,
	tenures map[string]uint64) error {
	if tenures[key.Cluster] == 0 {
		if err := r.Region.Write(ctx, &state.AddCluster{Cluster: key.Cluster}); err != nil { // it may have joined after the backup
			return err
		}
		result, err := r.Region.Propose(ctx, r.Region.Meta(), &state.GrantLease{Cluster: key.Cluster})
		if err != nil {
			return err
		}
		grant, err := state.Value[state.LeaseGrant](result)
		if err != nil {
			return err
		}
		tenures[key.Cluster] = grant.Tenure
	}
	for _, cmd := range r.commandsFor(key, copied, gone) {
		cmd.Tenure = tenures[key.Cluster]
		if err := r.Region.Write(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

func (r *Restorer) commandsFor(key catalog.SetKey, copied *catalog.EndpointSet, gone map[probe.Key]bool) []*state.PutSets {
	var stored *catalog.EndpointSet
	var committed map[string]catalog.Health
	r.Region.Read(func(s *state.State) {
		stored = s.Set(key)
		if table := s.Health(key); table != nil {
			committed = table.Health
		}
	})
	return commands(stored, committed, copied, func(id string) bool { return gone[probe.Key{Set: key, Endpoint: id}] })
}

// commands returns the writes that give a stored set the registered endpoints of a copy. Either set may be nil. The stored set
// keeps the endpoints of its other sources, and those registered ones that the copy lacks and that are not gone.
func commands(stored *catalog.EndpointSet, committed map[string]catalog.Health, copied *catalog.EndpointSet,
	isGone func(id string) bool) (out []*state.PutSets) {
	if stored != nil && !setmerge.CanShare(stored.Source) {
		return nil
	}
	// Committed health overrides that in the set, and ends only with its endpoint. So those endpoints are removed first.
	outdated := map[string]bool{}
	if copied != nil {
		for _, e := range copied.Endpoints {
			health, overrides := committed[e.ID]
			outdated[e.ID] = overrides && health != e.Health
		}
	}
	own := without(setmerge.Part(stored, setmerge.Machine), isGone)
	registered := setmerge.Union(copied, own)
	last := stored
	for _, part := range []*catalog.EndpointSet{without(own, func(id string) bool { return outdated[id] }), registered} {
		next, _ := setmerge.Merge(setmerge.Parts{
			setmerge.File:    setmerge.Part(stored, setmerge.File),
			setmerge.Kube:    setmerge.Part(stored, setmerge.Kube),
			setmerge.Machine: part,
		}, stored)
		switch {
		case next == nil && last != nil:
			out = append(out, &state.PutSets{Cluster: last.Cluster, Source: last.Source, Deletes: []catalog.ServiceName{last.Service}})
		case next != nil && (last == nil || source.Compare(last, next) != source.Same):
			out = append(out, &state.PutSets{Cluster: next.Cluster, Source: next.Source, Upserts: []catalog.EndpointSet{*next}, Replaces: true})
		}
		last = next
	}
	return out
}

// without returns a set without some endpoints, or nil if none is left. set may be nil.
func without(set *catalog.EndpointSet, drop func(id string) bool) *catalog.EndpointSet {
	if set == nil {
		return nil
	}
	rest := *set
	rest.Endpoints = slices.DeleteFunc(slices.Clone(set.Endpoints), func(e catalog.Endpoint) bool { return drop(e.ID) })
	if len(rest.Endpoints) == 0 {
		return nil
	}
	return &rest
}

// findGone returns the stored endpoints of machines that the copy lacks, and that fail a probe. Most have stopped since the backup,
// and must not return to the answers. But one may have registered since the restore, or the copy may be older than the backup.
func (r *Restorer) findGone(ctx context.Context, copied map[catalog.SetKey]*catalog.EndpointSet) map[probe.Key]bool {
	ctx, cancel := context.WithTimeout(ctx, probeFor)
	defer cancel()
	var mu sync.Mutex
	gone := map[probe.Key]bool{}
	var probes errgroup.Group
	probes.SetLimit(probesAtOnce)
	for _, record := range r.Region.Own().Records {
		if record.Set == nil {
			continue
		}
		inCopy := map[string]bool{}
		if set := copied[record.Set.SetKey]; set != nil {
			for _, e := range set.Endpoints {
				inCopy[e.ID] = true
			}
		}
		doubted := without(setmerge.Part(record.Set, setmerge.Machine), func(id string) bool { return inCopy[id] })
		for _, target := range targets(doubted) {
			probes.Go(func() error {
				one, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				if r.Probe(one, target) != nil && ctx.Err() == nil { // an endpoint for which no time was left stays
					mu.Lock()
					defer mu.Unlock()
					gone[target.Key] = true
				}
				return nil
			})
		}
	}
	_ = probes.Wait() // no probe returns an error
	return gone
}

// targets returns the probes of a set's endpoints, which are those of held leases. set may be nil.
func targets(set *catalog.EndpointSet) []probe.Target {
	if set == nil || !slices.ContainsFunc(set.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP }) {
		return nil
	}
	probed := *set
	probed.Check = &catalog.Check{Kind: catalog.CheckTCP, Interval: time.Second, Timeout: time.Second}
	return probe.Targets(&probed)
}
