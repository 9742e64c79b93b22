package replica

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/test/support/must"
)

// This file has the invariants of a simFederation. After all faults have ended, the replicas must agree (disagreement), and
// every acknowledged command must be in effect or reported as lost (checkAgainstLedger).

// wait lets time pass, and meanwhile requires the invariants that must hold at all times.
func (f *simFederation) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(time.Second, time.Until(end)))
		for _, n := range f.running() {
			f.requireNoOlderHealth(n)
			f.requireOneDrill(n)
			f.requireOneOutcome(n)
			f.requireMachines(n)
			f.noteResolution(n)
		}
		f.settleDeletions()
	}
}

// requireNoOlderHealth fails the test if a replica serves an endpoint again whose failure it has known. Endpoints never recover.
func (f *simFederation) requireNoOlderHealth(n *simNode) {
	service := n.catalog.Service(webService)
	if service == nil {
		return
	}
	for _, b := range service.Backends {
		for i, e := range b.Set.Endpoints {
			switch {
			case !f.regionOf(e.Address).failed[e.Address], slices.Contains(f.ledger.rewound, e.Address):
				// The endpoint is running, or an operator has restored older health on purpose.
			case b.Health[i] == catalog.Unhealthy:
				// The probes of a region that is out fail for all endpoints, and so say nothing about this one.
				if slices.Contains(b.Health, catalog.Healthy) {
					n.seenFailed[e.Address] = true
				}
			case n.seenFailed[e.Address]:
				f.violation("%s serves the failed endpoint %s again, as %s", n, e.Address, b.Health[i])
				delete(n.seenFailed, e.Address)
			}
		}
	}
}

// awaitAgreement waits until all invariants hold.
func (f *simFederation) awaitAgreement() {
	// A change that a wrong clock has dated in the future takes effect only then, so allow for the largest clock error.
	f.healed = time.Now()
	agreeWithin := 90*time.Second + f.maxClockError
	const maxCures, timeForCure = 8, 30 * time.Second
	var err error
	for time.Since(f.healed) < agreeWithin+time.Duration(min(f.ledger.cures, maxCures))*timeForCure {
		f.wait(2 * time.Second)
		f.finishRevocations()
		f.deleteEmptyRegions()
		f.deleteEmptyClusters()
		f.finishRollouts()
		f.applyDisowned()
		if err = f.followAdvice(); err != nil {
			continue
		}
		if time.Since(f.healed) > time.Minute {
			f.deleteUnregisteredRegions()
			f.deleteEstrangedRegions()
		}
		if err = f.disagreement(); err == nil {
			err = cmp.Or(f.unsettledTraffic(), f.checkAgainstLedger())
		}
		if err == nil {
			f.logf("the regions agree")
			return
		}
	}
	f.t.Errorf("%s after the last fault: %v", time.Since(f.healed), err)
	for _, n := range f.running() {
		for _, p := range f.problems(n) {
			if p.GetSeverity() != "info" {
				f.t.Logf("check at %s: %s %s %s: %.300s; %s", n, p.GetSeverity(), p.GetCode(), p.GetSubject(), p.GetFound(), p.GetAction())
			}
		}
	}
}

// authority returns a replica of the region that has taken over last.
func (f *simFederation) authority() (*simNode, error) {
	newest := slices.MaxFunc(f.running(), func(a, b *simNode) int {
		return cmp.Or(cmp.Compare(a.certs.Plan().Version, b.certs.Plan().Version),
			bytes.Compare(a.verifier.SignedLineage(), b.verifier.SignedLineage()))
	})
	for _, region := range f.regions {
		if leader := region.leader(); leader != nil && region.name == newest.certs.Plan().Authority && leader.authority.IsOurs() {
			return leader, nil
		}
	}
	return nil, fmt.Errorf("the authority region %s has no leader that acts for it", newest.certs.Plan().Authority)
}

// members returns the regions in the authority's registry that have machines.
func (f *simFederation) members(authority *simNode) []*simRegion {
	return slices.DeleteFunc(slices.Clone(f.regions), func(region *simRegion) bool {
		record := authority.region.Record(region.name)
		return record == nil || record.Removed || len(region.nodes) == 0
	})
}

// disagreement returns the first difference between the replicas of the member regions.
func (f *simFederation) disagreement() error {
	synctest.Wait()
	authority, err := f.authority()
	if err != nil {
		return err
	}
	members := f.members(authority)
	for _, region := range members {
		for _, n := range region.nodes {
			if err := sameKeys(n, authority); err != nil {
				return fmt.Errorf("%s: %w", n, err)
			}
		}
	}
	for _, region := range members {
		for _, n := range region.nodes {
			if err := cmp.Or(f.sameContent(n, members), sameObjects(n, authority), unfinishedDrill(n)); err != nil {
				return fmt.Errorf("%s: %w", n, err)
			}
		}
	}
	return nil
}

// unsettledTraffic returns the first thing that still moves traffic the wrong way, in a federation whose replicas agree.
func (f *simFederation) unsettledTraffic() error {
	authority, err := f.authority()
	if err != nil {
		return err
	}
	members := f.members(authority)
	for _, region := range members {
		for _, n := range region.nodes {
			if err := cmp.Or(sameRollouts(n, authority), f.wrongMachine(n, members), f.wrongAnswer(n), f.wrongGridHealth(n)); err != nil {
				return fmt.Errorf("%s: %w", n, err)
			}
		}
	}
	return nil
}

func sameKeys(n, authority *simNode) error {
	about := n.region.About()
	_, holdsRoot := n.keystore.Root()
	switch {
	case n.members.Authority() != authority.home.name || about.Authority != (n.home == authority.home):
		return fmt.Errorf("its authority region is %s, want %s; it acts as the authority: %t", n.members.Authority(),
			authority.home.name, about.Authority)
	case !bytes.Equal(n.verifier.Signed(), authority.verifier.Signed()):
		return fmt.Errorf("it has the trust list %d, and the authority another of sequence %d", n.verifier.List().Sequence,
			authority.verifier.List().Sequence)
	case len(n.keystore.Ring.List()) != 1 || !slices.Equal(n.keystore.Ring.List(), authority.keystore.Ring.List()):
		return fmt.Errorf("it has the gossip keys %v, and the authority %v", n.keystore.Ring.List(), authority.keystore.Ring.List())
	case n.certs.Plan().Handover != nil || about.Successor != "":
		return errors.New("a handover has not finished")
	case n.home != authority.home && holdsRoot:
		return errors.New("it holds a root, outside the authority region")
	case about.NeedsEpoch || about.ObjectsSuspect:
		return errors.New("its region has not finished its recovery")
	}
	_, err := authority.verifier.VerifyChain(n.keys.Source.Chain(), time.Now())
	return err
}

// sameContent compares a replica's copy of each region with the Raft state of that region's leader, and health with the truth.
func (f *simFederation) sameContent(n *simNode, members []*simRegion) error {
	for _, region := range members {
		leader := region.leader()
		if leader == nil {
			return fmt.Errorf("%s has no leader", region.name)
		}
		want := leader.region.Own()
		held, _ := n.catalog.Snapshot(region.name)
		if held.Version != want.Version {
			return fmt.Errorf("it has %s at version %s, want %s", region.name, held.Version, want.Version)
		}
		if !maps.EqualFunc(onTheWire(held), onTheWire(want), func(a, b *pb.Record) bool { return proto.Equal(a, b) }) {
			return fmt.Errorf("it has other records of %s than that region, at the same version %s", region.name, held.Version)
		}
	}
	for _, b := range backendsOf(n, webService) {
		for i, e := range b.Set.Endpoints {
			region := f.regionOf(e.Address)
			if !slices.Contains(members, region) {
				return fmt.Errorf("it serves endpoints of %s, which is no member", region.name)
			}
			if failed := region.failed[e.Address]; b.Stale || failed != (b.Health[i] == catalog.Unhealthy) {
				return fmt.Errorf("it has the endpoint %s as %s; stale: %t, failed: %t", e.Address, b.Health[i], b.Stale, failed)
			}
		}
	}
	return nil
}

func backendsOf(n *simNode, name catalog.ServiceName) []catalog.Backend {
	if service := n.catalog.Service(name); service != nil {
		return service.Backends
	}
	return nil
}

func onTheWire(s catalog.Snapshot) map[catalog.RecordKey]*pb.Record {
	records := map[catalog.RecordKey]*pb.Record{}
	for i := range s.Records {
		records[s.Records[i].Key()] = replication.RecordToPB(&s.Records[i])
	}
	return records
}

// problems returns what check reports at a replica.
func (f *simFederation) problems(n *simNode) []*pb.Problem {
	ctx, cancel := commandContext()
	defer cancel()
	return must.Get(n.operatorServer().Check(ctx, &pb.CheckRequest{})).GetProblems()
}

// simReports has what check reports in each region.
type simReports map[*simRegion][]*pb.Problem

func (r simReports) has(region *simRegion, code, subject string) bool {
	return slices.ContainsFunc(r[region], func(p *pb.Problem) bool {
		return p.GetCode() == code && strings.Contains(p.GetSubject(), subject)
	})
}

// firstError leaves out the loss of shop/cart, which is true if all its machines have stopped. wrongMachine judges that.
func (r simReports) firstError(region *simRegion) *pb.Problem {
	isError := func(p *pb.Problem) bool {
		return p.GetSeverity() == "error" && !strings.Contains(p.GetSubject(), cartService.String())
	}
	if i := slices.IndexFunc(r[region], isError); i >= 0 {
		return r[region][i]
	}
	return nil
}

// checkAgainstLedger compares a federation whose replicas agree with the ledger, and with the output of check.
func (f *simFederation) checkAgainstLedger() error {
	reports := simReports{}
	for _, region := range f.regions {
		if len(region.nodes) > 0 {
			reports[region] = f.problems(region.nodes[0])
		}
	}
	authority, err := f.authority()
	if err != nil {
		return err
	}
	members := f.members(authority)
	for region := range reports {
		switch p, member := reports.firstError(region), slices.Contains(members, region); {
		case member && p != nil:
			return fmt.Errorf("the regions agree, but check in %s reports %s: %s", region.name, p.GetCode(), p.GetFound())
		case member && reports.has(region, "copy-diverged", "") && !f.ledger.copyPutBack:
			return fmt.Errorf("check in %s reports that a copy differed, although no data directory was put back", region.name)
		case !member && p == nil && !f.hasRemoved(region, members):
			return fmt.Errorf("%s is no member, but its check reports no error", region.name)
		}
	}
	return errors.Join(f.lostService(authority, members), f.lostWrite(authority, members, reports),
		f.undoneRemoval(authority, members, reports), f.undoneHandover(authority))
}

// hasRemoved reports whether a region, or the authority region that it follows, has removed all of the others. It is then in a federation
// of its own, calls none of them, and so cannot learn that they have removed it too.
func (f *simFederation) hasRemoved(region *simRegion, others []*simRegion) bool {
	isOnItsSide := func(r *simRegion) bool {
		return r == region || slices.ContainsFunc(region.running(), func(n *simNode) bool { return n.members.Authority() == r.name })
	}
	for _, other := range others {
		if !slices.ContainsFunc(f.ledger.removals, func(r regionRemoval) bool { return isOnItsSide(r.region) && r.removed == other }) {
			return false
		}
	}
	return true
}

// undoneHandover requires that the successor of the last handover is the authority region, with the root and a spare root.
func (f *simFederation) undoneHandover(authority *simNode) error {
	switch h := f.ledger.handover; {
	case h == nil || !h.stillBinding():
		return nil
	case authority.home != h.to:
		return fmt.Errorf("the authority was handed over to %s, and is in %s", h.to.name, authority.home.name)
	case !authority.authority.HoldsRoot() || authority.certs.Plan().ReadySpare() == nil:
		return fmt.Errorf("%s has no root or no spare root after the handover", h.to.name)
	}
	return nil
}

func (f *simFederation) lostService(authority *simNode, members []*simRegion) error {
	for _, added := range f.ledger.services {
		mustExist := added.stillBinding() && slices.Contains(members, added.region) && added.cluster.deletions == 0
		if mustExist && len(backendsOf(authority, added.name)) == 0 {
			return fmt.Errorf("the service %s of %s is lost", added.name, added.region.name)
		}
	}
	return nil
}

// lostWrite requires that every write is in effect, was edited by a writer that had it, or is reported in its own region. It
// also requires that no other write is reported.
func (f *simFederation) lostWrite(authority *simNode, members []*simRegion, reports simReports) error {
	mayBeLost := map[catalog.ObjectKey]bool{} // the objects for which check may report a lost write
	uncertain := maps.Clone(f.ledger.uncertain)
	for _, w := range f.ledger.writes {
		key, current := w.object.ObjectKey, authority.catalog.Object(w.object.ObjectKey)
		edited := slices.ContainsFunc(f.ledger.writes, func(later objectWrite) bool {
			return later.object.ObjectKey == key && later.replaced == w.object.Version
		})
		deleted := current == nil || current.Deleted
		// A removed region cannot be asked which writes it has edited, so their loss is assumed, even if it returns by a takeover.
		if slices.ContainsFunc(f.ledger.removals, func(r regionRemoval) bool { return r.removed == w.region }) {
			mayBeLost[key] = true
		}
		switch {
		case !w.stillBinding() || !slices.Contains(members, w.region) || uncertain[key]:
			mayBeLost[key] = true
		case edited || current != nil && current.Version == w.object.Version:
			// The write was replaced on purpose, or is in effect.
		case deleted && f.endedByRemoval(&w.object):
			mayBeLost[key] = true // the region that deleted it may not have known this write
		case deleted && w.object.Deleted:
			mayBeLost[key] = true // it has the intended result, and may have lost to another write before
		case !reports.has(w.region, "write-lost", key.String()):
			return fmt.Errorf("the write %v of %s is lost, and check in %s does not say so", w.object.Version, key, w.region.name)
		default:
			f.reach(writeLost)
			mayBeLost[key] = true
		}
	}
	for _, w := range f.ledger.writes {
		key := w.object.ObjectKey
		isFalse := func(p *pb.Problem) bool {
			// After ten minutes without an answer, a region assumes the loss, and says that it could not ask.
			isAssumed := f.healed.Sub(f.began) > 10*time.Minute && strings.Contains(p.GetFound(), "be asked whether")
			return p.GetCode() == "write-lost" && p.GetSubject() == key.String() && !mayBeLost[key] && !isAssumed
		}
		if slices.ContainsFunc(reports[w.region], isFalse) {
			return fmt.Errorf("check in %s reports a lost write of %s, but none was lost", w.region.name, key)
		}
	}
	return nil
}

// endedByRemoval reports whether an object is an evacuation or a maintenance that the removal of its region or its cluster deletes on purpose.
func (f *simFederation) endedByRemoval(o *catalog.Object) bool {
	for _, region := range f.regions {
		if slices.ContainsFunc(region.clusters, func(c *simCluster) bool { return c.deletions > 0 && objects.OfCluster(c.name)(o) }) {
			return true
		}
	}
	return slices.ContainsFunc(f.ledger.removals, func(r regionRemoval) bool {
		region := &catalog.Region{Name: r.removed.name}
		for _, c := range r.removed.clusters {
			region.Clusters = append(region.Clusters, c.name)
		}
		return objects.OfRegion(region)(o)
	})
}

// undoneRemoval returns an error if a removed region or a revoked key is trusted again, unless check reports that a takeover
// did that.
func (f *simFederation) undoneRemoval(authority *simNode, members []*simRegion, reports simReports) error {
	overruled := func(in *simRegion) bool { return f.ledger.mayOverrule && reports.has(in, "revocation-overruled", "") }
	for _, r := range f.ledger.removals {
		if !r.stillBinding() || !slices.Contains(members, r.removed) || !slices.Contains(members, r.region) {
			continue
		}
		if !overruled(r.region) {
			return fmt.Errorf("%s was removed, and is a member again", r.removed.name)
		}
	}
	for _, r := range f.ledger.revocations {
		if _, err := authority.verifier.VerifyTrust(r.chain); err == nil && r.stillBinding() && slices.Contains(members, r.region) &&
			!overruled(r.region) {
			return errors.New("a replica whose key was revoked is trusted again")
		}
	}
	return nil
}
