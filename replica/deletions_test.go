package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
)

type simCase struct {
	name     string
	replicas []int
	play     func(f *simFederation)
}

// TestDeletionsAndClocks plays sequences in which a deleted object returned. It reads like TestEmergencyCases.
// In all of them, watchDeletions fails the test as soon as a replica accepts a deleted version.
func TestDeletionsAndClocks(t *testing.T) {
	t.Parallel()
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
				if evacuations := wrong.catalog.ScopedEvacuations(); !withholds || len(evacuations) != 1 {
					f.t.Errorf("after %d restarts, it has the evacuations %v; it withholds the endpoint: %t", restarted, evacuations, withholds)
				}
				f.restart(wrong)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulate(t, c.replicas, c.play) })
	}
}

// deleteAfter creates an admin and a maintenance, calls save, and deletes both.
func (f *simFederation) deleteAfter(creator, deleter *simNode, save func()) {
	must.OK(f.t, f.createAdmin(creator))
	must.OK(f.t, f.startMaintenance(creator, time.Hour))
	f.wait(2 * time.Second)
	save()
	must.OK(f.t, f.deleteAdmin(deleter))
	must.OK(f.t, f.stopMaintenance(deleter))
	f.wait(untilSettled)
}

func (f *simFederation) reuseInNewRegion() {
	must.OK(f.t, f.joinRegion(f.node(1, 1)))
	f.wait(10 * time.Second)
	must.OK(f.t, f.createAdmin(f.node(len(f.regions), 1)))
	f.wait(3 * time.Second)
	f.requireAdmin(true)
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
