package diagnose

import (
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
)

func TestStatusOfOtherRegion(t *testing.T) {
	for _, c := range []struct {
		name  string
		setup func(*View, *RegionView)
		fresh string
		note  string
	}{
		{"all is well", func(*View, *RegionView) {}, "fresh", ""},
		{"its data is old", func(_ *View, r *RegionView) { r.Link.LastEvent = noon.Add(-8 * time.Second) }, "stale",
			"its replicas answer, but its stream has been idle for 8s; serving the last known state"},
		{"its data is very old", func(_ *View, r *RegionView) { r.Link.LastEvent = noon.Add(-time.Hour) }, "lost",
			"its replicas answer, but its stream has been idle for 1h0m0s; serving the last known state"},
		{"it comes from the cache", func(v *View, r *RegionView) {
			v.Started = noon.Add(-time.Second)
			r.Link.LastEvent, r.heard = time.Time{}, time.Time{}
		}, "stale", "no contact since this replica started; serving cached data"},
		{"only its stream is missing", func(v *View, r *RegionView) {
			v.Started = noon.Add(-time.Second)
			r.Link.LastEvent = time.Time{}
		}, "stale", "its replicas answer, but its stream has not started; serving cached data"},
		{"nothing is held", func(_ *View, r *RegionView) { r.Version = catalog.Version{} }, "lost", "no services have been received from it yet"},
		{"its replicas fell silent", func(_ *View, r *RegionView) {
			r.Reach, r.heard = catalog.Silent, noon.Add(-2500*time.Millisecond)
		}, "stale", "replicas unreachable for 2.5s; probing its endpoints; serving the last known state"},
		{"its control plane is lost", func(_ *View, r *RegionView) {
			r.Reach, r.heard, r.endpoints, r.answering = catalog.ControlPlaneLost, noon.Add(-12*time.Second), 9, 9
		}, "stale", "replicas unreachable for 12s; 9 of 9 endpoints answer; serving the last known state"},
		{"it is out", func(_ *View, r *RegionView) {
			r.Reach, r.heard, r.endpoints = catalog.Out, noon.Add(-12*time.Second), 9
		}, "stale", "replicas unreachable for 12s; its endpoints do not answer either; it gets no traffic while another region can serve"},
		{"it was never heard of", func(_ *View, r *RegionView) {
			r.Reach, r.heard, r.Since = catalog.Out, time.Time{}, noon.Add(-time.Minute)
		}, "stale", "replicas unreachable for 1m0s; it has no endpoints to probe"},
		{"we are isolated", func(v *View, _ *RegionView) { v.Conditions.Isolated = true }, "stale", "unreachable from here; serving the last known state"},
		{"it was removed", func(_ *View, r *RegionView) { r.Record = &catalog.Region{Epoch: 1, Removed: true} }, "fresh", "epoch 1 was permanently removed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := healthyView()
			r := v.region("eu-central")
			c.setup(v, r)
			s := v.regionStatus(r)
			if s.GetFreshness() != c.fresh || s.GetNote() != c.note {
				t.Errorf("expected %s and %q, found %s and %q", c.fresh, c.note, s.GetFreshness(), s.GetNote())
			}
		})
	}
}

func TestStatusOfLocalRegion(t *testing.T) {
	for want, setup := range map[string]func(*View){
		"": func(*View) {},
		"recovered or restored; publishes nothing until the authority region issues a new epoch": func(v *View) { v.About.NeedsEpoch = true },
		"all other regions are unreachable, so the fault is probably here":                       func(v *View) { v.Conditions.Isolated = true },
		"region asia-east reports that epoch 1 was removed; rejoin with a new token":             func(v *View) { v.region("asia-east").Link.RemovedEpoch = 1 },
	} {
		v := healthyView()
		setup(v)
		s := v.regionStatus(v.region("us-west"))
		if s.GetNote() != want || s.GetFreshness() != "own" || s.GetLeader() != "us-west-1" {
			t.Errorf("expected %q, found %q (%s, leader %s)", want, s.GetNote(), s.GetFreshness(), s.GetLeader())
		}
	}
}

// The stream arrives through us-west-2 of the local region. It has announced change 12, and healthyView has 9, so the lag is 3.
func TestRelayedStreamNamesTheRegionThatRelays(t *testing.T) {
	v := healthyView()
	r := v.region("eu-central")
	r.Link.Upstream, r.Link.Announced.Seq = "us-west-2", 12
	if s := v.regionStatus(r); s.GetRelayedBy() != "us-west" || s.GetStreamFrom() != "us-west-2" || s.GetLag() != 3 {
		t.Errorf("expected a relay by us-west-2 and a lag of 3, found %v", s)
	}
}

func TestStatusRaftRole(t *testing.T) {
	for want, setup := range map[string]func(*View){
		"follower":  func(v *View) { v.Stats.State = "Follower" },
		"leader":    func(v *View) { v.Stats.State = "Leader" },
		"candidate": func(v *View) { v.Stats.State = "Candidate" },
		"standby":   func(v *View) { v.Stats.State = "Follower"; v.Stats.Servers[0].Voter = false },
		"halted":    func(v *View) { v.Stats.State = "Shutdown"; v.RaftErrors = []error{errors.New("x"), state.ErrHalted} },
	} {
		v := healthyView()
		setup(v)
		if got := v.raft(); got.GetState() != want || (got.GetHalted() != "") != (want == "halted") {
			t.Errorf("expected %s, found %v", want, got)
		}
	}
}
