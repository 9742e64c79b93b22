package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/virtualnet"
)

// This file has what a simFederation must achieve while its faults last, and the invariants of drills.

// requireProgress lets the current faults last for five seconds. Each replica must then know the health of the regions that it
// reaches, and distrust those from which it is cut off. Each region with a quorum must accept a write.
//
// It requires nothing after a change of who trusts whom, or with wrong clocks, because a replica may then refuse its peers.
func (f *simFederation) requireProgress() {
	if f.ledger.keysChanged || f.maxClockError > 0 {
		return
	}
	f.wait(5 * time.Second)
	for _, n := range f.running() {
		for _, b := range backendsOf(n, webService) {
			f.requireCurrentHealth(n, b)
		}
		f.requireLiveAnswers(n)
	}
	for _, region := range f.regions {
		if leader := region.leader(); leader != nil && leader.blackHoled {
			continue // it steps down only once an entry has stalled, and no forwarded write reaches it
		}
		if sound := f.soundReplicas(region); 2*len(sound) > len(region.nodes) && region.rewinds == 0 {
			f.reach(progressRequired)
			if err := f.addService(sound[0]); err != nil {
				f.violation("%s has a quorum, and accepts no write: %v", region.name, err)
			}
		}
	}
}

func (f *simFederation) requireCurrentHealth(n *simNode, b catalog.Backend) {
	region := f.regionOf(b.Set.Endpoints[0].Address)
	isCutOff := func(other *simNode) bool { return other.Replica == nil || f.lostPackets(other.addr, n.addr) == 4 }
	switch {
	case region.rewinds > 0 || n.home.rewinds > 0: // a new epoch needs the authority region
	case region != n.home && !slices.ContainsFunc(region.nodes, func(other *simNode) bool { return !isCutOff(other) }):
		// A replica that has lost its own region too has no peer with which to tell its fault from that of the others.
		if !b.Stale && f.isSound(n.home) {
			f.violation("%s is cut off from %s, and does not mark its endpoints as stale", n, region.name)
		}
	case f.isSound(region) && f.reachesAll(n, region):
		for i, e := range b.Set.Endpoints {
			if region.failed[e.Address] != (b.Health[i] == catalog.Unhealthy) {
				f.violation("%s reaches %s, and has its endpoint %s as %s", n, region.name, e.Address, b.Health[i])
			}
		}
	}
}

// lostPackets returns how many of four packets a path drops: a small and a large one, of TCP and of UDP.
func (f *simFederation) lostPackets(from, to netip.Addr) (lost int) {
	for _, p := range []virtualnet.Packet{{Size: 100}, {Size: 1400}, {Size: 100, UDP: true}, {Size: 1400, UDP: true}} {
		p.From, p.To = from, to
		if slices.ContainsFunc(f.filters, func(drops func(virtualnet.Packet) bool) bool { return drops(p) }) {
			lost++
		}
	}
	return lost
}

// soundReplicas returns the running replicas of a region that have a good disk, and are not separated from their region.
func (f *simFederation) soundReplicas(region *simRegion) []*simNode {
	return slices.DeleteFunc(region.running(), func(n *simNode) bool {
		return n.disk.hung.Load() != nil || n.disk.latency.Load() > 0 || n.isolated
	})
}

// isSound reports whether all replicas of a region are sound, and it has its own latest data.
func (f *simFederation) isSound(region *simRegion) bool {
	return len(f.soundReplicas(region)) == len(region.nodes) && region.rewinds == 0
}

// reachesAll reports whether no packet is lost between a replica and those of a region.
func (f *simFederation) reachesAll(n *simNode, region *simRegion) bool {
	return !slices.ContainsFunc(region.nodes, func(other *simNode) bool {
		return f.lostPackets(other.addr, n.addr)+f.lostPackets(n.addr, other.addr) > 0
	})
}

// startDrill proposes a drill that takes traffic away from a region. It concerns all services, so any two such drills overlap.
func (f *simFederation) startDrill(n *simNode, from *simRegion) {
	drill := drillFor(&agent{Replica: n.Replica}, fmt.Sprint("drill-", f.ledger.commands), from.name, 15*time.Second)
	drill.Forced = true
	_, _ = f.command(n, "drill start --force "+drill.ID, func(ctx context.Context, s *operator.Server) error {
		_, err := s.StartDrill(ctx, &pb.StartDrillRequest{Spec: must.Get(json.Marshal(drill))})
		return err
	})
}

func (f *simFederation) stopDrill(n *simNode) {
	_, _ = f.command(n, "drill stop", func(ctx context.Context, s *operator.Server) error {
		_, err := s.StopDrill(ctx, &pb.StopDrillRequest{})
		return err
	})
}

// requireOneDrill fails the test if a replica follows two drills at once, unless the end of one is still on its way there.
func (f *simFederation) requireOneDrill(n *simNode) {
	running := slices.DeleteFunc(n.catalog.Drills(), func(v catalog.DrillView) bool { return v.State != catalog.DrillRunning })
	if len(running) > 0 {
		f.reach(drillRan)
	}
	running = slices.DeleteFunc(running, func(v catalog.DrillView) bool {
		return slices.ContainsFunc(f.running(), func(other *simNode) bool {
			there, known := other.catalog.Drill(v.ID)
			return known && there.State == catalog.DrillEnded
		})
	})
	if len(running) > 1 && !f.ledger.copyPutBack { // a region whose disk went back may have voted twice
		f.violation("%s runs the drills %s and %s at once", n, running[0].ID, running[1].ID)
	}
}

func unfinishedDrill(n *simNode) error {
	for _, v := range n.catalog.Drills() {
		if v.State != catalog.DrillEnded {
			return fmt.Errorf("the drill %s is still %s", v.ID, v.State)
		}
	}
	return nil
}
