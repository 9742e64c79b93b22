package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

type simCase struct {
	name     string
	replicas []int
	play     func(f *simFederation)
}

// TestDeletionsAndClocks plays sequences in which a deleted object returned. It reads like TestEmergencyCases.
// In all of them, watchDeletions fails the test as soon as a replica accepts a deleted version.
//
// It is not in CI, because a restore can lose an object, as the changelog's known issues say. That fails about one run in 75.
func TestDeletionsAndClocks(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []simCase{
		{"a region is restored while a third one is down", []int{1, 1, 1}, func(f *simFederation) {
			f.deleteAfter(f.node(2, 1), f.node(1, 1), func() { f.takeBackup(f.node(2, 1)) })
			f.crash(f.node(3, 1))
			f.restore(f.regions[1], false)
			f.wait(20 * time.Second)
			f.requireAdmin(false)
		}},
		{"a restored region accepts no operator until another region answers", []int{1, 1}, func(f *simFederation) {
			admits := func() error {
				operator := rpc.Peer{ID: identity.ID{Kind: identity.Operator, Name: simAdmin.Name}, Grant: "1"}
				return f.node(2, 1).provenance.CheckPeer(operator, "")
			}
			must.OK(f.t, f.put(f.node(2, 1), simAdmin, catalog.Operator{Role: catalog.RoleAdmin, Grant: "1"}))
			f.takeBackup(f.node(2, 1))
			f.crash(f.node(1, 1))
			f.restore(f.regions[1], false)
			f.wait(5 * time.Second)
			if admits() == nil {
				f.t.Error("it accepts the operator of its backup")
			}
			f.heal()
			must.OK(f.t, f.retry(admits))
		}},
		{"a machine goes back to a snapshot with its memory", []int{1, 1}, func(f *simFederation) {
			n := f.node(2, 1)
			f.deleteAfter(n, n, func() { f.takeDiskCopy(n) })
			n.resumes = true
			f.putBackDiskCopy(n.home)
			f.wait(20 * time.Second)
			f.requireAdmin(false)
		}},
		{"the deleting region's CA is tainted while a third region forwards its objects", []int{1, 1, 1}, func(f *simFederation) {
			must.OK(f.t, f.createAdmin(f.node(2, 1)))
			f.wait(2 * time.Second)
			f.cut(allPackets, 2, 3)
			f.cut(allPackets, 3, 2)
			must.OK(f.t, f.deleteAdmin(f.node(2, 1)))
			f.wait(5 * time.Second)
			f.requireAdmin(false)
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			f.taintIntermediate(f.node(1, 1), "r2", "r2")
			f.wait(20 * time.Second)
			f.requireAdmin(false)
		}},
		{"a name is used again in a region that has joined since", []int{1, 1}, func(f *simFederation) {
			f.deleteAfter(f.node(1, 1), f.node(1, 1), func() {})
			f.reuseInNewRegion()
			must.OK(f.t, f.deleteAdmin(f.node(1, 1)))
			f.wait(2 * time.Second)
			f.requireAdmin(false)
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulate(t, c.replicas, c.play) })
	}
}

// TestWrongClock plays sequences in which a wrong clock kept an object from being changed, or ended it early.
func TestWrongClock(t *testing.T) {
	for _, c := range []simCase{
		{"objects are written under a clock that is eight hours ahead", []int{1, 1}, func(f *simFederation) {
			west, east := f.node(1, 1), f.node(2, 1)
			f.setClock(east, 8*time.Hour)
			f.wait(3 * time.Second)
			must.OK(f.t, f.applyPolicy(east, "shop/a"))
			must.OK(f.t, f.evacuate(east, "r2"))
			f.wait(3 * time.Second)
			f.setClock(east, 0)
			f.maxClockError = 0 // nothing may wait for that time
			f.wait(5 * time.Second)
			must.OK(f.t, f.applyPolicy(east, "shop/a"))
			must.OK(f.t, f.stopEvacuation(west, "r2"))
			f.wait(5 * time.Second)
		}},
		{"one replica's clock passes the end of a maintenance and of an evacuation", []int{3, 1}, func(f *simFederation) {
			must.OK(f.t, f.startMaintenance(f.node(2, 1), time.Hour))
			must.OK(f.t, f.evacuate(f.node(2, 1), "r2"))
			f.wait(2 * time.Second)
			wrong := f.node(1, 3)
			f.setClock(wrong, 8*time.Hour)
			f.maxClockError = 0
			for restarted := range 2 {
				f.wait(5 * time.Second)
				withholds := slices.ContainsFunc(backendsOf(wrong, webService), func(b catalog.Backend) bool { return len(b.Withheld) > 0 })
				if evacuations := wrong.catalog.Conditions().Evacuations; !withholds || len(evacuations) != 1 {
					f.t.Errorf("after %d restarts, it has the evacuations %v; it withholds the endpoint: %t", restarted, evacuations, withholds)
				}
				f.restart(wrong)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulate(t, c.replicas, c.play) })
	}
}

// TestDeletionsAreKept plays the ways in which a tombstone is dropped, or stored again.
func TestDeletionsAreKept(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []simCase{
		{"a deletion from before the upgrade outlasts a restore", []int{1, 3, 1}, func(f *simFederation) {
			upgrade := f.runOlderRelease(f.node(2, 3))
			f.deleteAfter(f.node(1, 1), f.node(1, 1), func() { f.takeBackup(f.node(1, 1)) })
			f.requireTombstones(simAdmin.Kind, 1)
			upgrade()
			f.requireTombstones(simAdmin.Kind, 1)
			f.crash(f.node(3, 1))
			f.restore(f.regions[0], false)
			f.wait(25 * time.Second)
			f.requireAdmin(false)
			for _, n := range f.running() {
				if protocol := n.region.About().Protocol; protocol >= 20 {
					f.t.Errorf("%s uses protocol %d, and can no longer be downgraded", n, protocol)
				}
			}
		}},
		{"a name that was used again before the upgrade stays, and can be deleted", []int{1, 3}, func(f *simFederation) {
			upgrade := f.runOlderRelease(f.node(2, 3))
			f.deleteAfter(f.node(1, 1), f.node(1, 1), func() {})
			f.reuseInNewRegion()
			upgrade()
			f.requireAdmin(true)
			must.OK(f.t, f.deleteAdmin(f.node(1, 1)))
			f.wait(2 * time.Second)
			f.requireAdmin(false)
		}},
		{"a tombstone that was dropped early is stored again", []int{1, 3}, func(f *simFederation) {
			writer := f.node(1, 1)
			f.deleteAfter(writer, writer, func() {})
			early := *writer.catalog.Object(simAdmin)
			early.Acks = []string{"released--by--writer"} // the regions then drop it, as 0.6.0 did with every tombstone
			must.OK(f.t, writer.region.Write(f.t.Context(), &state.MergeObjects{Objects: []catalog.Object{early}}))
			f.wait(untilDropped + 20*time.Second)
			f.requireTombstones(simAdmin.Kind, 1)
			if again := writer.catalog.Object(simAdmin); again == nil || again.Actor == early.Actor || slices.Contains(again.Acks, early.Acks[0]) {
				f.t.Errorf("got the tombstone %+v, want one that was stored again", again)
			}
		}},
		{"old tombstones are dropped, also in a region that has missed their release", []int{1, 1, 1}, func(f *simFederation) {
			write := func(first, count int) {
				merge := &state.MergeObjects{}
				for i := range count {
					merge.Objects = append(merge.Objects, catalog.Object{
						ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: fmt.Sprint("shop/gone-", first+i)},
						Version:   catalog.ObjectVersion{Generation: 2, HLC: time.Now().UnixNano(), Region: "r1"},
						Deleted:   true,
					})
				}
				must.OK(f.t, f.node(1, 1).region.Write(f.t.Context(), merge))
				f.wait(5 * time.Second)
			}
			write(0, 1000)
			f.split(allPackets, 3)
			write(1000, 10)
			f.wait(untilDropped)
			f.heal()
			f.wait(untilDropped + 20*time.Second)
			f.requireTombstones(catalog.KindPolicy, 1000)
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulate(t, c.replicas, c.play) })
	}
}

// deleteAfter creates an admin and a maintenance, calls save, and deletes both. It returns when every cleanup has run.
func (f *simFederation) deleteAfter(creator, deleter *simNode, save func()) {
	must.OK(f.t, f.createAdmin(creator))
	must.OK(f.t, f.startMaintenance(creator, time.Hour))
	f.wait(2 * time.Second)
	save()
	must.OK(f.t, f.deleteAdmin(deleter))
	must.OK(f.t, f.stopMaintenance(deleter))
	f.wait(untilDropped)
}

func (f *simFederation) reuseInNewRegion() {
	must.OK(f.t, f.joinRegion(f.node(1, 1)))
	f.wait(10 * time.Second)
	must.OK(f.t, f.createAdmin(f.node(len(f.regions), 1)))
	f.wait(3 * time.Second)
	f.requireAdmin(true)
}

// runOlderRelease stops a replica, and puts it on record as one of release 0.6.0. upgrade starts it again.
func (f *simFederation) runOlderRelease(n *simNode) (upgrade func()) {
	record := *n.region.Self()
	record.MaxProtocol = 19
	f.crash(n)
	must.OK(f.t, f.retry(func() error {
		return n.home.running()[0].region.Write(f.t.Context(), &state.UpdateReplica{Replica: record})
	}))
	return func() {
		f.logf("%s is upgraded", n)
		f.start(n)
		f.wait(15 * time.Second)
	}
}

func (f *simFederation) requireAdmin(want bool) {
	f.t.Helper()
	for _, n := range f.running() {
		listed := must.Get(n.operatorServer().ListOperators(f.t.Context(), &pb.ListOperatorsRequest{})).GetOperators()
		if o := n.catalog.Object(simAdmin); (o != nil && !o.Deleted) != want || (len(listed) > 0) != want {
			f.t.Errorf("%s has the admin %+v, and lists %v; want one: %t", n, o, listed, want)
		}
	}
}

func (f *simFederation) requireTombstones(kind catalog.ObjectKind, want int) {
	f.t.Helper()
	for _, n := range f.running() {
		var stored []*catalog.Object
		n.region.Read(func(s *state.State) { stored = s.Objects() })
		stored = slices.DeleteFunc(stored, func(o *catalog.Object) bool { return o.Kind != kind || !o.Deleted })
		if len(stored) != want {
			f.t.Errorf("%s stores %d tombstones of the kind %s, want %d", n, len(stored), kind, want)
		}
	}
}
