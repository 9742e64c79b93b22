package replica

import (
	"bytes"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// TestEmergencyCases plays sequences that once broke an invariant of TestEmergencies. Most cases assert nothing themselves:
// after each one, simulate heals all faults and checks the invariants.
//
// The regions are r1, r2 and so on, and r1 is the authority region. f.node(2, 1) is the first replica of r2, and f.split(loss, 2)
// separates r2 from the other regions. Only f.regions counts from 0, so r2 is f.regions[1].
//
// f.ledger tells the invariants what to expect. mayOverrule lets a takeover undo a removal, if check reports that. suspects are
// compromised machines whose removal has failed.
func TestEmergencyCases(t *testing.T) {
	suite.Full.Require(t)
	const (
		atNewAddress, atOldAddress = true, false // for restore
		onlyFromOwnRegion          = false       // for isolate
		rootCA                     = ""          // for rotateCA, in place of a region
	)
	for _, c := range []struct {
		name     string
		replicas []int // the number of replicas in each region
		play     func(f *simFederation)
	}{
		{"a data directory is put back", []int{1, 1}, func(f *simFederation) {
			f.takeDiskCopy(f.node(2, 1))
			for range 5 {
				must.OK(f.t, f.addService(f.node(2, 1)))
			}
			f.applyPolicy(f.node(2, 1), "shop/a")
			f.wait(2 * time.Second)
			f.putBackDiskCopy(f.regions[1])
		}},
		{"a data directory is put back, and passes its old version during a partition", []int{1, 1}, func(f *simFederation) {
			f.takeDiskCopy(f.node(2, 1))
			must.OK(f.t, f.addService(f.node(2, 1)))
			f.applyPolicy(f.node(2, 1), "shop/a")
			f.wait(2 * time.Second)
			f.split(allPackets, 2)
			f.putBackDiskCopy(f.regions[1])
			f.wait(2 * time.Second)
			for range 8 {
				must.OK(f.t, f.addService(f.node(2, 1)))
			}
			f.applyPolicy(f.node(2, 1), "shop/b")
		}},
		{"only the founder can be elected, and no replica has an import cache", []int{3}, func(f *simFederation) {
			founder, behind := f.node(1, 1), f.node(1, 2)
			f.crash(behind)
			f.wait(3 * time.Second)
			must.OK(f.t, f.addService(founder))
			f.wait(time.Second)
			f.crash(founder)
			f.crash(f.node(1, 3))
			for _, n := range []*simNode{founder, behind} {
				must.OK(f.t, os.Remove(filepath.Join(n.place.DataDir, "imports.db")))
				f.start(n)
			}
			f.wait(10 * time.Second)
			if _, hasLeader := founder.region.Leader(); !hasLeader {
				f.t.Error("two of three replicas run, and have elected no leader")
			}
		}},
		{"an endpoint fails while the stream is stalled", []int{1, 1}, func(f *simFederation) {
			f.split(onlyTCP, 2)
			f.failEndpoint(f.regions[1])
			f.wait(45 * time.Second)
		}},
		{"the leader's disk hangs", []int{3}, func(f *simFederation) {
			hung := f.regions[0].leader()
			f.hangDisk(hung)
			f.failEndpoint(f.regions[0])
			f.wait(10 * time.Second)
			for _, n := range f.running() {
				if len(n.seenFailed) == 0 {
					f.t.Errorf("%s still serves the failed endpoint", n)
				}
			}
			if !(simReports{hung.home: f.problems(hung)}).has(hung.home, "disk-hung", hung.place.Name) {
				f.t.Errorf("check does not name the disk of %s", hung)
			}
		}},
		{"endpoints fail while a former health owner still probes", []int{3}, func(f *simFederation) {
			f.hangDisk(f.regions[0].leader())
			for range 3 { // at different phases of the two replicas' probes
				f.failEndpoint(f.regions[0])
				for range 43 {
					f.wait(100 * time.Millisecond)
				}
			}
		}},
		{"the only replica restarts with failures that it has gossiped but not stored", []int{1, 1}, func(f *simFederation) {
			owner := f.node(1, 1)
			f.wait(5 * time.Second) // until all endpoints are stored as healthy
			f.hangDisk(owner)
			for range 3 {
				f.failEndpoint(owner.home)
			}
			f.wait(10 * time.Second)
			f.restart(owner)
			for range 150 {
				f.wait(100 * time.Millisecond)
			}
		}},
		{"the former authority gets the trust list of a takeover before its lineage", []int{1, 1}, func(f *simFederation) {
			former, successor := f.node(1, 1), f.node(2, 1)
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.takeOver(successor))
			f.wait(10 * time.Second) // until the successor has published its last list
			former.certs.LearnTrust(successor.verifier.Signed())
			f.wait(5 * time.Second) // it signs that list again, with a higher sequence
		}},
		{"a revoked voter still gossips while another voter seems dead", []int{3}, func(f *simFederation) {
			leader := f.regions[0].leader()
			followers := slices.DeleteFunc(f.running(), func(n *simNode) bool { return n == leader })
			f.crash(followers[0])
			if f.leaveCompromised(leader, followers[1]) != nil {
				f.ledger.suspects = append(f.ledger.suspects, followers[1])
			}
			f.isolate(onlyUDP, followers[0], onlyFromOwnRegion) // so that it joins Raft before its heartbeats arrive
			f.start(followers[0])
			f.wait(10 * time.Second)
		}},
		{"a region is removed while another takes over", []int{1, 1, 1}, func(f *simFederation) {
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[2]))
			must.OK(f.t, f.takeOver(f.node(2, 1)))
		}},
		{"the region that takes over is removed on the other side", []int{1, 1, 1}, func(f *simFederation) {
			f.ledger.mayOverrule = true
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
			must.OK(f.t, f.takeOver(f.node(2, 1)))
		}},
		{"two regions take over, and the one with the winning plan is removed by the other", []int{1, 1, 1}, func(f *simFederation) {
			remover, removed := f.node(3, 1), f.node(2, 1)
			f.takeOverOnBothSides(removed, remover)
			must.OK(f.t, f.deleteRegion(remover, removed.home))
			f.wait(time.Second)
			for range 20 { // each order raises the version of its plan, but not that of its list
				must.OK(f.t, f.rotateCA(removed, "r1"))
			}
			remover.certs.Learn(removed.certs.TrustFor(&pb.SignedTrust{}))
			removed.certs.Learn(remover.certs.TrustFor(&pb.SignedTrust{}))
			if !removed.certs.IsRevoked() || remover.certs.Plan().Authority != removed.home.name {
				f.t.Fatal("expected the list of one region and the plan of the other to win")
			}
		}},
		{"two regions take over, and the later one removes the earlier", []int{1, 1, 1}, func(f *simFederation) {
			earlier, later := f.node(3, 1), f.node(2, 1)
			f.takeOverOnBothSides(earlier, later)
			must.OK(f.t, f.deleteRegion(later, earlier.home))
			f.wait(2 * time.Second)
			earlier.certs.LearnTrust(later.verifier.Signed()) // without the plan, so it still takes itself for the authority
			f.wait(2 * time.Second)
		}},
		{"two regions remove each other, and the third has seen only the first removal", []int{1, 1, 1}, func(f *simFederation) {
			f.ledger.mayOverrule = true
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
			f.wait(2 * time.Second)
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			f.wait(2 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(2, 1), f.regions[0]))
		}},
		{"a replica is revoked and a region joins while another takes over", []int{1, 1, 3}, func(f *simFederation) {
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			must.OK(f.t, f.joinRegion(f.node(1, 1)))
			must.OK(f.t, f.revoke(f.node(3, 1)))
		}},
		{"a CA is replaced while another region takes over", []int{1, 1, 1}, func(f *simFederation) {
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			must.OK(f.t, f.rotateCA(f.node(1, 1), "r3"))
			f.wait(30 * time.Second)
		}},
		{"a replica that serves streams is cut off from its region", []int{1, 3}, func(f *simFederation) {
			upstream := f.node(1, 1).importer.Status()[0].Upstream
			i := slices.IndexFunc(f.regions[1].nodes, func(n *simNode) bool { return n.place.Name == upstream })
			f.isolate(allPackets, f.regions[1].nodes[i], onlyFromOwnRegion)
			must.OK(f.t, f.addService(f.regions[1].nodes[(i+1)%3]))
			must.OK(f.t, f.retry(func() error { return f.lostService(f.node(1, 1), f.regions) }))
		}},
		{"two regions are restored on new machines", []int{1, 1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.takeBackup(f.node(2, 1))
			f.restore(f.regions[0], atNewAddress)
			f.restore(f.regions[1], atNewAddress)
		}},
		{"the authority region is restored on a new machine, and the other region has lost its first replica", []int{1, 3}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.discard(f.node(2, 1))
			f.restore(f.regions[0], atNewAddress)
		}},
		{"the authority region is restored after a removal that no other region has seen", []int{1, 1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.crash(f.node(3, 1))
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
			f.wait(12 * time.Second) // until r2 has fetched the trust list
			f.restore(f.regions[0], atOldAddress)
		}},
		{"a region is restored with a replaced CA, and with an old address of the authority region", []int{1, 1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(2, 1))
			must.OK(f.t, f.rotateCA(f.node(1, 1), "r2"))
			f.wait(15 * time.Second)
			f.takeBackup(f.node(1, 1))
			f.restore(f.regions[0], atNewAddress)
			f.wait(10 * time.Second)
			f.restore(f.regions[1], atOldAddress)
		}},
		{"the authority region is lost before the second region has reported to it", []int{1}, func(f *simFederation) {
			must.OK(f.t, f.joinRegion(f.node(1, 1)))
			f.loseRegion(f.regions[0])
		}},
		{"a region is restored under a new name, and no region of its backup is left", []int{1, 1}, func(f *simFederation) {
			f.restoreAmongStrangers(atOldAddress)
		}},
		{"a region is restored at a new address, and no region of its backup is left", []int{1, 1}, func(f *simFederation) {
			f.restoreAmongStrangers(atNewAddress)
		}},
		{"the authority region is restored at a new address, from before the second region", []int{1}, func(f *simFederation) {
			f.restoreFromBeforeTheJoin(atNewAddress)
		}},
		{"the authority region is restored at its address, from before the second region", []int{1}, func(f *simFederation) {
			f.restoreFromBeforeTheJoin(atOldAddress)
		}},
		{"a removed region tells the restored authority region of a root that no member has", []int{1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.wait(time.Minute)
			f.setClock(f.node(1, 1), -8*time.Minute) // the spare root then seems not to be valid yet, and is replaced
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
			f.wait(10 * time.Second)
			f.node(2, 1).certs.AskTrust(f.t.Context(), "r1") // as it does until it knows of its removal
			f.restore(f.regions[0], atOldAddress)
		}},
		{"a region that knows of its removal only from the trust list tries to take over", []int{1, 1, 1}, func(f *simFederation) {
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
			f.wait(2 * time.Second)
			// The list arrives as the command's attempts to reach the other regions time out, so r2 still has its old registry.
			// The removal has replaced the root, so the list comes with the lineage, as in every exchange.
			removed, trust := f.node(2, 1), f.node(1, 1).certs.TrustFor(&pb.SignedTrust{})
			time.AfterFunc(5900*time.Millisecond, func() { removed.certs.Learn(trust) })
			if f.takeOver(f.node(2, 1)) == nil {
				f.t.Error("a region whose CA is revoked has become the authority")
			}
		}},
		{"a region stores a write only after its writer has gone back to a copy", []int{1, 1}, func(f *simFederation) {
			writer, holder := f.node(1, 1), f.node(2, 1)
			f.takeDiskCopy(writer)
			must.OK(f.t, f.addService(writer)) // so that r2 notices that r1 has gone back
			f.wait(2 * time.Second)
			f.split(allPackets, 2)
			f.applyPolicy(writer, "shop/a")
			f.putBackDiskCopy(writer.home)
			f.restart(holder) // or its connection would still deliver the write
			f.heal()
			f.wait(30 * time.Second)
			// A hung disk can delay the entry that copies the write for this long.
			late := &state.MergeObjects{Objects: []catalog.Object{f.ledger.writes[0].object}}
			must.OK(f.t, holder.region.Write(f.t.Context(), late))
		}},
		{"a region goes back to a copy, is removed, and takes over", []int{1, 1, 1}, func(f *simFederation) {
			f.ledger.mayOverrule = true
			f.takeDiskCopy(f.node(3, 1))
			must.OK(f.t, f.applyPolicy(f.node(3, 1), "shop/a"))
			f.wait(2 * time.Second)
			f.split(allPackets, 3)
			f.putBackDiskCopy(f.regions[2])
			f.wait(5 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[2]))
			must.OK(f.t, f.takeOver(f.node(3, 1)))
		}},
		{"the former authority region is restored before its successor has the root", []int{1, 1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			must.OK(f.t, f.handOver(f.node(1, 1), f.regions[1]))
			for f.node(2, 1).certs.Plan().Authority != "r2" {
				time.Sleep(5 * time.Millisecond)
			}
			f.split(allPackets, 1)
			f.restore(f.regions[0], atNewAddress)
			f.wait(30 * time.Second)
			if reports := (simReports{f.regions[1]: f.problems(f.node(2, 1))}); reports.has(f.regions[1], "region-unregistered", "") ||
				!reports.has(f.regions[1], "root-missing", "") {
				f.t.Errorf("expected root-missing, and no advice to join regions again, found %v", reports[f.regions[1]])
			}
		}},
		{"two takeovers sign trust lists of the same sequence", []int{1, 1, 1}, func(f *simFederation) {
			f.takeOverOnBothSides(f.node(2, 1), f.node(3, 1))
			first, second := f.node(2, 1).verifier, f.node(3, 1).verifier
			if first.List().Sequence != second.List().Sequence || bytes.Equal(first.Signed(), second.Signed()) {
				f.t.Fatal("the lists are no rivals")
			}
			f.filters = nil // r1 stays cut off, so the rotation waits, and signs no list of its own
			f.split(allPackets, 1)
			f.wait(15 * time.Second)
			if !bytes.Equal(first.Signed(), second.Signed()) {
				f.t.Error("r2 and r3 keep different trust lists")
			}
		}},
		{"two authority regions find each other among many silent regions", []int{1, 1, 1, 1, 1, 1}, func(f *simFederation) {
			for _, region := range []byte{4, 5, 6} {
				f.split(allPackets, region)
			}
			f.takeOverOnBothSides(f.node(2, 1), f.node(3, 1))
			f.wait(10 * time.Second) // until neither counts as a new leader
			f.filters = nil          // only r2 and r3 reach each other again
			for _, region := range []byte{1, 4, 5, 6} {
				f.split(allPackets, region)
			}
			f.wait(9 * time.Second) // the timeout of the round that has just begun, the pause, and one exchange
			if first, second := f.node(2, 1).certs.Plan().Authority, f.node(3, 1).certs.Plan().Authority; first != second {
				f.t.Errorf("r2 follows %s, and r3 follows %s", first, second)
			}
		}},
		{"a region replaces its CA under a root that a takeover has since dropped", []int{1, 1}, func(f *simFederation) {
			f.ledger.mayOverrule = true
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.rotateCA(f.node(1, 1), "r1"))
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			f.wait(2 * time.Second)
			must.OK(f.t, f.rotateCA(f.node(2, 1), rootCA))
			f.wait(40 * time.Second)
		}},
		{"a restored authority region removes a region before it has an epoch", []int{1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.split(allPackets, 2)
			f.restore(f.regions[0], atOldAddress)
			f.wait(4 * time.Second)
			if err := f.deleteRegion(f.node(1, 1), f.regions[1]); (err == nil) != f.node(1, 1).region.Record("r2").Removed {
				f.t.Errorf("the result of the command is not true: %v", err)
			}
		}},
		{"a region that is removed while it runs keeps its own services", []int{1, 1}, func(f *simFederation) {
			n := f.node(2, 1)
			must.OK(f.t, f.node(1, 1).region.Write(f.t.Context(), &state.RemoveRegion{Region: "r2"})) // it arrives before the trust list
			for range 100 {
				time.Sleep(100 * time.Millisecond)
				if !slices.ContainsFunc(backendsOf(n, webService), func(b catalog.Backend) bool { return b.Region == "r2" }) {
					f.t.Fatal("r2 does not answer with its own endpoints")
				}
			}
		}},
		{"a region restarts ten minutes after its write was edited", []int{1, 1}, func(f *simFederation) {
			must.OK(f.t, f.applyPolicy(f.node(2, 1), "shop/a"))
			f.wait(time.Second)
			must.OK(f.t, f.applyPolicy(f.node(1, 1), "shop/a"))
			f.wait(time.Second)
			f.crash(f.node(2, 1))
			f.crash(f.node(1, 1))
			time.Sleep(11 * time.Minute)
			f.start(f.node(2, 1))
			f.wait(10 * time.Second)
		}},
		{"a revocation is interrupted", []int{3}, func(f *simFederation) {
			leader := f.regions[0].leader()
			stolen := f.regions[0].nodes[(slices.Index(f.regions[0].nodes, leader)+1)%3]
			must.OK(f.t, leader.authority.Revoke(f.t.Context(), stolen.members.Self, "test", ""))
			f.ledger.suspects = append(f.ledger.suspects, stolen)
		}},
		{"a region joins while the restored authority region waits for the others", []int{1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.crash(f.node(2, 1))
			f.restore(f.regions[0], atOldAddress)
			f.wait(2 * time.Second)
			if f.joinRegion(f.node(1, 1)) != nil && f.node(1, 1).region.Record("r3") != nil {
				f.t.Error("the join has failed, but its region is registered")
			}
		}},
		{"a region is recovered while the authority region is unreachable", []int{1, 3}, func(f *simFederation) {
			f.split(allPackets, 1)
			f.recoverRegion(f.node(2, 2))
			f.wait(5 * time.Second)
		}},
		{"a region joins through a root that the takeover has already retired", []int{1, 1}, func(f *simFederation) {
			f.ledger.mayOverrule = true
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.joinRegion(f.node(1, 1)))
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			f.applyPolicy(f.node(3, 1), "shop/a")
			f.wait(15 * time.Second)
			must.OK(f.t, f.rotateCA(f.node(2, 1), rootCA))
			f.wait(5 * time.Second)
		}},
		{"a region of three replicas removes the region that takes over", []int{3, 1, 1}, func(f *simFederation) {
			f.ledger.mayOverrule = true
			f.split(allPackets, 1)
			f.wait(8 * time.Second)
			must.OK(f.t, f.deleteRegion(f.node(1, 3), f.regions[1]))
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			f.wait(8 * time.Second)
		}},
		{"a write is edited by a region that its writer does not know yet", []int{1, 1, 1}, func(f *simFederation) {
			f.applyPolicy(f.node(3, 1), "shop/a")
			f.cut(allPackets, 1, 3)
			f.cut(allPackets, 3, 1)
			must.OK(f.t, f.joinRegion(f.node(2, 1)))
			f.wait(5 * time.Second)
			f.applyPolicy(f.node(4, 1), "shop/a")
			f.wait(5 * time.Second)
		}},
		{"the same copy is put back twice", []int{1, 1}, func(f *simFederation) {
			f.takeDiskCopy(f.node(2, 1))
			for range 2 {
				must.OK(f.t, f.addService(f.node(2, 1)))
				f.wait(2 * time.Second)
				f.putBackDiskCopy(f.regions[1])
				f.awaitAgreement()
			}
		}},
		{"an authority from a copy rotates the root without a region that knows more", []int{1, 1}, func(f *simFederation) {
			f.takeDiskCopy(f.node(1, 1))
			for range 3 {
				must.OK(f.t, f.rotateCA(f.node(1, 1), "r1"))
				f.wait(5 * time.Second)
			}
			f.split(allPackets, 2)
			f.putBackDiskCopy(f.regions[0])
			f.wait(15 * time.Second)
			must.OK(f.t, f.rotateCA(f.node(1, 1), rootCA))
			f.wait(15 * time.Second)
		}},
		{"a write loses to one that its region made before the data was put back", []int{1, 1}, func(f *simFederation) {
			f.takeDiskCopy(f.node(1, 1))
			f.applyPolicy(f.node(1, 1), "shop/a")
			f.applyPolicy(f.node(1, 1), "shop/a")
			f.wait(2 * time.Second)
			f.split(allPackets, 2)
			f.putBackDiskCopy(f.regions[0])
			f.wait(2 * time.Second)
			f.applyPolicy(f.node(1, 1), "shop/a")
		}},
		{"both sides rotate the gossip key", []int{1, 1}, func(f *simFederation) {
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.takeOver(f.node(2, 1)))
			must.OK(f.t, f.rotateGossipKey(f.node(1, 1)))
			must.OK(f.t, f.rotateGossipKey(f.node(2, 1)))
			f.wait(20 * time.Second)
		}},
		{"writes lose to several writes of the other side", []int{1, 1}, func(f *simFederation) {
			west, east := f.node(1, 1), f.node(2, 1)
			f.evacuate(west, "r2")
			f.wait(2 * time.Second)
			f.split(allPackets, 2)
			f.applyPolicy(east, "shop/a")
			for range 2 {
				f.wait(time.Second)
				f.applyPolicy(west, "shop/a")
				f.evacuate(west, "r2")
			}
			f.stopEvacuation(east, "r2")
		}},
		{"edits push a write out of the history before its region can ask about it", []int{1, 1}, func(f *simFederation) {
			west, east := f.node(1, 1), f.node(2, 1)
			f.applyPolicy(east, "shop/a")
			f.applyPolicy(east, "shop/b")
			f.wait(2 * time.Second)
			f.split(allPackets, 2)
			for range 10 { // as many as the history holds
				f.applyPolicy(west, "shop/a")
				f.applyPolicy(west, "shop/b")
			}
			f.applyPolicy(west, "shop/b")
			forgotten := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/b"}
			f.ledger.noteUncertain(forgotten)
			f.heal()
			f.wait(time.Minute)
			losses := slices.DeleteFunc(f.problems(east), func(p *pb.Problem) bool { return p.GetCode() != "write-lost" })
			if len(losses) != 1 || losses[0].GetSubject() != forgotten.String() || !strings.Contains(losses[0].GetFound(), "no longer know") {
				f.t.Errorf("expected only an uncertain loss of %s, found %v", forgotten, losses)
			}
		}},
		{"a write is edited in a region that its own has not heard of, and deleted in a third", []int{1, 1, 1}, func(f *simFederation) {
			must.OK(f.t, f.applyPolicy(f.node(2, 1), "shop/a"))
			f.wait(2 * time.Second)
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.joinRegion(f.node(1, 1)))
			f.wait(5 * time.Second)
			must.OK(f.t, f.applyPolicy(f.node(4, 1), "shop/a"))
			must.OK(f.t, f.takeOver(f.node(2, 1))) // so that r2 does not take the list of regions from r1
			f.wait(2 * time.Second)
			must.OK(f.t, f.deletePolicy(f.node(1, 1), "shop/a"))
			f.wait(2 * time.Second)
		}},
		{"the authority region is restored on a new machine, and only a region that has missed a join can tell of it", []int{1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			f.split(allPackets, 2)
			f.wait(5 * time.Second)
			must.OK(f.t, f.joinRegion(f.node(1, 1)))
			f.wait(3 * time.Second)
			f.restore(f.regions[0], atNewAddress)
			f.wait(15 * time.Second)
		}},
		{"a removed region takes over, and taints its CA", []int{1, 1, 1}, func(f *simFederation) { f.taintAfterRemoval(3) }},
		{"a region is removed, and one that takes over taints its CA", []int{1, 1, 1}, func(f *simFederation) { f.taintAfterRemoval(2) }},
		{"the successor of a handover is restored from an earlier backup", []int{1, 1}, func(f *simFederation) {
			f.handOverAfterBackup()
			f.restore(f.regions[1], atOldAddress)
		}},
		{"the first region is retired, and its successor is restored from an earlier backup", []int{1, 1}, func(f *simFederation) {
			f.handOverAfterBackup()
			f.loseRegion(f.regions[0])
			f.awaitAgreement()
			f.restore(f.regions[1], atNewAddress)
			restored := f.regions[1].running()[0]
			must.OK(f.t, f.retry(func() error { return f.takeOver(restored) }))
			f.wait(2 * time.Second)
			if restored.members.IsStarting("r1") {
				f.t.Error("the lost region counts as one that has just joined, so region delete is refused")
			}
		}},
		{"the successor of a handover is lost before it has the root", []int{1, 1, 1}, func(f *simFederation) {
			must.OK(f.t, f.handOver(f.node(1, 1), f.regions[1]))
			f.loseRegion(f.regions[1])
			f.wait(5 * time.Second)
			for _, n := range f.running() {
				if !slices.ContainsFunc(f.problems(n), func(p *pb.Problem) bool { return strings.HasPrefix(p.GetFound(), "handover") }) {
					f.t.Errorf("check at %s does not mention the handover", n)
				}
			}
		}},
		{"a region is lost before it has created its next CA", []int{1, 1}, func(f *simFederation) {
			f.loseRegion(f.regions[1])
			must.OK(f.t, f.rotateCA(f.node(1, 1), "r2"))
			f.wait(12 * time.Second) // until its last report has expired
		}},
		{"a backup is taken right after a restore, and restored", []int{1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(2, 1))
			f.restore(f.regions[1], atOldAddress)
			f.takeBackup(f.node(2, 1))
			f.restore(f.regions[1], atOldAddress)
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulate(t, c.replicas, c.play) })
	}
}

// handOverAfterBackup makes r2 the authority region, and leaves it with a backup from before that.
func (f *simFederation) handOverAfterBackup() {
	f.ledger.keepsBackups = true
	f.takeBackup(f.node(2, 1))
	must.OK(f.t, f.handOver(f.node(1, 1), f.regions[1]))
	f.awaitAgreement()
}

// taintAfterRemoval cuts r1 off, where r3 is removed. On the other side, a region takes over, and taints the CA of r3.
func (f *simFederation) taintAfterRemoval(successor int) {
	f.ledger.mayOverrule = true // the taint also replaces the root that has signed the removal
	f.split(allPackets, 1)
	f.wait(5 * time.Second)
	must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[2]))
	must.OK(f.t, f.takeOver(f.node(successor, 1)))
	f.wait(5 * time.Second)
	f.taintIntermediate(f.node(successor, 1), "r3", "r1")
	f.wait(10 * time.Second)
}

// taintIntermediate taints the CA of a region, and does not wait for the region that is absent.
func (f *simFederation) taintIntermediate(n *simNode, region, absent string) {
	taint := &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: region, Without: []string{absent}}
	_, err := f.command(n, "ca taint intermediate "+region, func(ctx context.Context, s *operator.Server) error {
		_, err := s.ChangeCA(ctx, taint)
		return err
	})
	must.OK(f.t, err)
}

// restoreAmongStrangers restores r2 from a backup that knows only r1, which is lost. r3 has joined in between.
func (f *simFederation) restoreAmongStrangers(newAddress bool) {
	f.takeBackup(f.node(2, 1))
	must.OK(f.t, f.joinRegion(f.node(2, 1)))
	f.wait(10 * time.Second)
	f.loseRegion(f.regions[0])
	f.restore(f.regions[1], newAddress)
}

// restoreFromBeforeTheJoin restores r1 from a backup in which it is alone. Only r2 has what r1 wrote afterwards, and none of that may be lost.
func (f *simFederation) restoreFromBeforeTheJoin(newAddress bool) {
	first := f.node(1, 1)
	must.OK(f.t, f.applyPolicy(first, "shop/changed"))
	must.OK(f.t, f.applyPolicy(first, "shop/deleted"))
	f.takeBackup(first)
	must.OK(f.t, f.joinRegion(first))
	must.OK(f.t, f.applyPolicy(first, "shop/changed"))
	must.OK(f.t, f.deletePolicy(first, "shop/deleted"))
	must.OK(f.t, f.applyPolicy(first, "shop/created"))
	f.wait(10 * time.Second)
	want := writtenByOperators(first.catalog.Objects())
	f.restore(f.regions[0], newAddress)
	f.wait(time.Minute)
	f.awaitAgreement()
	if record := f.node(1, 1).region.Record("r2"); record == nil || record.Removed {
		f.t.Error("r2 is no member")
	}
	for _, n := range f.running() {
		if got := writtenByOperators(n.catalog.Objects()); !maps.Equal(got, want) {
			f.t.Errorf("%s has the objects %v, want %v", n, got, want)
		}
	}
}

// TestLostCluster plays the loss of one cluster of r1, which has three replicas. loseCluster requires the failover.
func TestLostCluster(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []struct {
		name     string
		clusters int
		play     func(f *simFederation)
	}{
		{"it has the leader, and all its endpoints fail", 3, func(f *simFederation) { f.loseCluster(f.regions[0].leader(), 0) }},
		{"it is deleted", 3, func(f *simFederation) {
			f.retireCluster(f.node(1, 1))
			f.wait(time.Second)
			if found := len(backendsOf(f.node(2, 1), webService)); found != 3 {
				f.t.Errorf("r2 has the service in %d clusters, want 3", found)
			}
		}},
		{"it has the quorum, and the last replica restarts", 2, func(f *simFederation) {
			last := f.node(1, 2)
			f.loseCluster(f.node(1, 1), 1)
			f.restart(last)
			f.wait(15 * time.Second)
			reports := simReports{last.home: f.problems(last)}
			if !reports.has(last.home, "quorum-lost", "r1") || reports.has(last.home, "few-replicas", "r1") {
				f.t.Errorf("expected a lost quorum of three replicas, found %v", reports)
			}
			for _, cluster := range must.Get(last.operatorServer().Status(f.t.Context(), &pb.StatusRequest{})).GetClusters() {
				if (cluster.GetSourceError() != "") != (cluster.GetName() == "r1-1") {
					f.t.Errorf("expected that only r1-1 is stale, found %v", cluster)
				}
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulateClusters(t, []simLayout{{3, c.clusters}, {1, 1}}, c.play) })
	}
}

// TestEmergencyCasesOfALargeCluster plays the faults of a simGrid, which only some seeds of TestEmergencies have.
func TestEmergencyCasesOfALargeCluster(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []struct {
		name     string
		services int
		play     func(f *simFederation)
	}{
		{"a zone is lost", 1000, func(f *simFederation) { f.loseZone("a", 0) }},
		{"only clients reach it", 200, func(f *simFederation) { f.hideGrid(false) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, []int{1, 1}, func(f *simFederation) {
				f.addGrid(f.node(1, 1), c.services)
				c.play(f)
			})
		})
	}
}
