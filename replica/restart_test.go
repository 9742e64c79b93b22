package replica

import (
	"log/slog"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

var restartedSet = catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}}

// startWithSnapshot returns a running replica whose Raft snapshot has one service.
func startWithSnapshot(t *testbed) *agent {
	t.Helper()
	a := startFirstReplica(t, "west", "a", writeServices(t, "10.0.0.1"))
	await.True(t, waitTimeout, "the service is published", func() bool { return a.catalog.Set("west", restartedSet) != nil })
	if err := a.region.Snapshot(); err != nil {
		t.Fatal(err)
	}
	return a
}

// reopen stops a replica and opens its storage again, without running its components.
func reopen(t *testbed, a *agent) *storage {
	t.Helper()
	if err := a.stop(); err != nil {
		t.Fatal(err)
	}
	l := newLaunch(a.cfg)
	t.Cleanup(func() { _ = l.close() })
	return must.Get(openStorage(t.Context(), must.Get(openTrust(t.Context(), l, slog.New(slog.DiscardHandler)))))
}

// To save memory, the catalog and the Raft state must point to the same endpoint set, although they are loaded from different files.
func TestRestartSharesSetsWithRaftState(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		r := reopen(t, startWithSnapshot(t))
		var stored *catalog.EndpointSet
		r.region.Read(func(s *state.State) { stored = s.Set(restartedSet) })
		if cached := r.catalog.Set("west", restartedSet); cached == nil || cached != stored {
			t.Errorf("the catalog has the set %p, the Raft state has %p", cached, stored)
		}
	})
}

// At startup, DNS waits until the cluster's services are known (sourceKnown). After a restart they are in the stored catalog, so DNS
// need not wait for the services file to be read.
func TestRestartDoesNotWaitForServicesFile(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		// The replica belongs to the region west, and has one stored service.
		r := &sources{featureParts: &featureParts{network: &network{storage: reopen(t, startWithSnapshot(t))}}}
		r.publisher = publisher.New(publisher.Config{Feeds: []*publisher.Feed{{Origin: "file"}}}, nil, r.metrics) // not read yet
		if !r.sourceKnown() {
			t.Error("DNS waits although the cluster's services are stored")
		}
		r.catalog.Forget("west")
		if r.sourceKnown() {
			t.Error("DNS does not wait although the catalog lacks the cluster's services")
		}
	})
}

// After a restart, the catalog from the disk cache is ahead of the Raft state until the log has been replayed. pull, which updates
// the catalog from that state, runs for every replayed entry. It must not copy the whole state each time, as Own does, so it may
// make at most half as many allocations.
func TestCatalogThatIsAheadDoesNotCopyTheRaftState(t *testing.T) {
	inVirtualTime(t, func(t *testbed) {
		r := reopen(t, startWithSnapshot(t))
		ahead := r.region.Own()
		ahead.Version.Seq += 1000
		if err := r.tee.Reset(ahead); err != nil {
			t.Fatal(err)
		}
		pull := testing.AllocsPerRun(1000, func() { _ = r.follower.pull() })
		if copying := testing.AllocsPerRun(1000, func() { r.region.Own() }); pull > copying/2 {
			t.Errorf("an update of the catalog makes %v allocations, and a copy of the state %v", pull, copying)
		}
	})
}
