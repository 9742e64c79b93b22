package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/operator"
)

// This file has the operators and maintenances of a simFederation, and the invariant that a deleted object stays deleted.

// untilSettled is how long all replicas take to store a deletion, and settleDeletions to note that.
const untilSettled = 7 * time.Second

var (
	simAdmin       = catalog.ObjectKey{Kind: catalog.KindOperator, Name: "ann"}
	simMaintenance = catalog.ObjectKey{Kind: maintenance.StoredAs, Name: "kernel"}
)

// store is the part of the operator API that every command on objects uses.
func (n *simNode) store() *objectapi.Store {
	return &objectapi.Store{
		Self: n.info.Replica, TrustDomain: n.info.TrustDomain, Started: n.started, Now: n.clock.Now,
		Catalog: n.catalog, Known: n.members, Raft: n.region, Proposer: n.region,
		Meta: func(context.Context) state.Meta { return state.Meta{Actor: "tester"} },
	}
}

func (f *simFederation) put(n *simNode, key catalog.ObjectKey, spec any) error {
	return f.writeObject(n, key, "write", func(ctx context.Context, _ *operator.Server) error {
		_, err := n.store().Write(ctx, key, spec)
		return err
	})
}

func (f *simFederation) createAdmin(n *simNode) error {
	return f.put(n, simAdmin, catalog.Operator{Role: catalog.RoleAdmin, Grant: fmt.Sprint(f.ledger.commands)})
}

func (f *simFederation) deleteAdmin(n *simNode) error {
	return f.writeObject(n, simAdmin, "delete", func(ctx context.Context, s *operator.Server) error {
		_, err := s.DeleteOperator(ctx, &pb.DeleteOperatorRequest{Name: simAdmin.Name})
		return err
	})
}

// startMaintenance withholds the last endpoint of r1's first cluster.
func (f *simFederation) startMaintenance(n *simNode, length time.Duration) error {
	cluster := f.regions[0].clusters[0]
	return f.put(n, simMaintenance, maintenance.Spec{
		Endpoint: cluster.endpoint(webEndpoints - 1).String(),
		Cluster:  cluster.name,
		Reason:   fmt.Sprint("command ", f.ledger.commands),
		Until:    time.Now().Add(length),
	})
}

func (f *simFederation) stopMaintenance(n *simNode) error {
	return f.writeObject(n, simMaintenance, "delete", func(ctx context.Context, _ *operator.Server) error {
		_, err := n.store().Get(simMaintenance.Kind, simMaintenance.Name)
		if err == nil {
			_, err = n.store().Write(ctx, simMaintenance, nil)
		}
		return err
	})
}

// applyDisowned does what check advises for a region that went back to a copy without noticing. An apply begins with this step.
func (f *simFederation) applyDisowned() {
	for _, n := range f.running() {
		for _, key := range n.objectReconciler().Snapshot().(objects.Snapshot).Disowned {
			if n.home.rewinds > 0 && time.Since(f.healed) > 30*time.Second {
				_, _ = f.command(n, "apply the disowned "+key.String(), func(ctx context.Context, _ *operator.Server) error {
					return n.store().Adopt(ctx, key)
				})
			}
		}
	}
}

// simDeletions has the deletions that every replica has had for a while. The replicas' watchers read it concurrently.
type simDeletions struct {
	mu sync.Mutex
	// since is when all replicas first had a deletion, by its index in the ledger's writes.
	since   map[int]time.Time
	settled map[int]settledDeletion
}

type settledDeletion struct {
	key catalog.ObjectKey
	// ended are the versions that must never take effect again.
	ended []catalog.ObjectVersion
	// witnesses had the deletion. Each has the number of times that its disk had gone back by then.
	witnesses map[*simNode]int
}

// settleDeletions notes the deletions that all replicas have had for long enough to store them.
func (f *simFederation) settleDeletions() {
	d := &f.deletions
	for i, w := range f.ledger.writes {
		if _, done := d.settled[i]; done || !w.object.Deleted {
			continue
		}
		settled := settledDeletion{key: w.object.ObjectKey, witnesses: map[*simNode]int{}}
		everywhere := true
		for _, region := range f.regions {
			for _, n := range region.nodes {
				settled.witnesses[n] = int(n.rewinds.Load())
				everywhere = everywhere && n.Replica != nil && versionOf(n.catalog.Object(settled.key)) == w.object.Version &&
					versionOf(n.stored(settled.key)) == w.object.Version
			}
		}
		switch {
		case !everywhere:
			delete(d.since, i)
		case d.since[i].IsZero():
			d.since[i] = time.Now()
		case time.Since(d.since[i]) >= 3*time.Second:
			for _, earlier := range f.ledger.writes[:i] {
				if o := earlier.object; o.ObjectKey == settled.key && o.Version.Compare(w.object.Version) < 0 {
					settled.ended = append(settled.ended, o.Version)
				}
			}
			d.mu.Lock()
			d.settled[i] = settled
			d.mu.Unlock()
		}
	}
}

func versionOf(o *catalog.Object) catalog.ObjectVersion {
	if o == nil {
		return catalog.ObjectVersion{}
	}
	return o.Version
}

// stored returns an object of the replica's Raft state, or nil.
func (n *simNode) stored(key catalog.ObjectKey) (o *catalog.Object) {
	n.region.Read(func(s *state.State) { o = s.Object(key) })
	return o
}

// watchDeletions fails the test if a replica that had a settled deletion accepts a deleted version again, even for a moment.
// A replica whose own disk has gone back cannot know better until it hears from another region.
func (f *simFederation) watchDeletions(ctx context.Context, n *simNode, c *catalog.Catalog) {
	watch := c.Watch()
	defer watch.Close()
	for {
		f.deletions.mu.Lock()
		all := slices.Collect(maps.Values(f.deletions.settled))
		f.deletions.mu.Unlock()
		for _, d := range all {
			rewinds, isWitness := d.witnesses[n]
			if o := c.Object(d.key); o == nil || o.Deleted || !slices.Contains(d.ended, o.Version) {
				continue
			}
			f.reach(revivedAfterRewind)
			if isWitness && rewinds == int(n.rewinds.Load()) {
				f.violation("%s accepts the deleted %s again", n, d.key)
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-watch.Changed():
			watch.Take()
		}
	}
}

// writtenByOperators returns the versions of the live objects that the tests write.
func writtenByOperators(objects []*catalog.Object) map[catalog.ObjectKey]catalog.ObjectVersion {
	kinds := []catalog.ObjectKind{catalog.KindPolicy, catalog.KindScopedEvacuation, simAdmin.Kind, simMaintenance.Kind}
	versions := map[catalog.ObjectKey]catalog.ObjectVersion{}
	for _, o := range objects {
		if !o.Deleted && slices.Contains(kinds, o.Kind) {
			versions[o.ObjectKey] = o.Version
		}
	}
	return versions
}

// sameObjects compares the objects in effect at a replica with those at the authority, and with the replica's own Raft state.
func sameObjects(n, authority *simNode) error {
	var stored []*catalog.Object
	n.region.Read(func(s *state.State) { stored = s.Objects() })
	inEffect := writtenByOperators(n.catalog.Objects())
	if want := writtenByOperators(authority.catalog.Objects()); !maps.Equal(inEffect, want) {
		return fmt.Errorf("the objects in effect are %v, and at the authority %v", inEffect, want)
	}
	if want := writtenByOperators(stored); !maps.Equal(inEffect, want) {
		return fmt.Errorf("the objects in effect are %v, and in its Raft state %v", inEffect, want)
	}
	return nil
}
