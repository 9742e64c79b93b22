package diagnose

import (
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/state"
)

// Each case changes what this replica knows about eu-central, and expects the freshness and the note that status shows for it. The
// time is noon. Data is stale after 5 s without a stream event, or while the region is unreachable. It is lost after 10 minutes, or
// if none has ever arrived.
func TestStatusOfOtherRegion(t *testing.T) {
	for _, c := range []struct {
		name          string
		setup         func(*View, *RegionView)
		wantFreshness string
		wantNote      string
	}{
		{
			name:          "all is well",
			setup:         func(*View, *RegionView) {},
			wantFreshness: "fresh",
			wantNote:      "",
		}, {
			name:          "its data is old",
			setup:         func(_ *View, r *RegionView) { r.Link.LastEvent = noon.Add(-8 * time.Second) },
			wantFreshness: "stale",
			wantNote:      "its replicas answer, but its stream has been idle for 8s; serving the last known state",
		}, {
			name:          "its data is very old",
			setup:         func(_ *View, r *RegionView) { r.Link.LastEvent = noon.Add(-time.Hour) },
			wantFreshness: "lost",
			wantNote:      "its replicas answer, but its stream has been idle for 1h0m0s; serving the last known state",
		}, {
			name: "it comes from the cache",
			setup: func(v *View, r *RegionView) {
				v.Started = noon.Add(-time.Second)
				r.Link.LastEvent = time.Time{}
				r.lastContact = time.Time{}
			},
			wantFreshness: "stale",
			wantNote:      "no contact since this replica started; serving cached data",
		}, {
			name: "only its stream is missing",
			setup: func(v *View, r *RegionView) {
				v.Started = noon.Add(-time.Second)
				r.Link.LastEvent = time.Time{}
			},
			wantFreshness: "stale",
			wantNote:      "its replicas answer, but its stream has not started; serving cached data",
		}, {
			name:          "no data has arrived",
			setup:         func(_ *View, r *RegionView) { r.Version = catalog.Version{} },
			wantFreshness: "lost",
			wantNote:      "no services have been received from it yet",
		}, {
			name: "its replicas fell silent",
			setup: func(_ *View, r *RegionView) {
				r.Reach = catalog.Silent
				r.lastContact = noon.Add(-2500 * time.Millisecond)
			},
			wantFreshness: "stale",
			wantNote:      "replicas unreachable for 2.5s; probing its endpoints; serving the last known state",
		}, {
			name: "its control plane is lost",
			setup: func(_ *View, r *RegionView) {
				r.Reach = catalog.ControlPlaneLost
				r.lastContact = noon.Add(-12 * time.Second)
				r.endpoints = 9
				r.answering = 9
			},
			wantFreshness: "stale",
			wantNote:      "replicas unreachable for 12s; 9 of 9 endpoints answer; serving the last known state",
		}, {
			name: "it is out",
			setup: func(_ *View, r *RegionView) {
				r.Reach = catalog.Out
				r.lastContact = noon.Add(-12 * time.Second)
				r.endpoints = 9
			},
			wantFreshness: "stale",
			wantNote:      "replicas unreachable for 12s; its endpoints do not answer either; it gets no traffic while another region can serve",
		}, {
			name: "it was never heard of",
			setup: func(_ *View, r *RegionView) {
				r.Reach = catalog.Out
				r.lastContact = time.Time{}
				r.Link.Synced = false
				r.Since = noon.Add(-time.Minute) // without any contact, the outage counts from here
			},
			wantFreshness: "stale",
			wantNote:      "replicas unreachable for 1m0s; it has no endpoints to probe",
		}, {
			name:          "we are isolated",
			setup:         func(v *View, _ *RegionView) { v.Conditions.Isolated = true },
			wantFreshness: "stale",
			wantNote:      "unreachable from here; serving the last known state",
		}, {
			name:          "it was removed",
			setup:         func(_ *View, r *RegionView) { r.Record = &catalog.Region{Epoch: 1, Removed: true} },
			wantFreshness: "fresh",
			wantNote:      "epoch 1 was permanently removed",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := healthyView()
			r := v.region("eu-central")
			c.setup(v, r)
			s := v.regionStatus(r)
			if s.GetFreshness() != c.wantFreshness || s.GetNote() != c.wantNote {
				t.Errorf("expected %s and %q, found %s and %q", c.wantFreshness, c.wantNote, s.GetFreshness(), s.GetNote())
			}
		})
	}
}

// The note of the local region depends on its state. Its freshness is always "own", and healthyView has us-west-1 as the leader.
func TestStatusOfLocalRegion(t *testing.T) {
	for wantNote, setup := range map[string]func(*View){
		"": func(*View) {},
		"recovered or restored; publishes nothing until the authority region issues a new epoch": func(v *View) { v.About.NeedsEpoch = true },
		"all other regions are unreachable, so the fault is probably here":                       func(v *View) { v.Conditions.Isolated = true },
		"region asia-east reports that epoch 1 was removed; rejoin with a new token": func(v *View) {
			v.region("asia-east").Link.RemovedEpoch = 1
		},
	} {
		v := healthyView()
		setup(v)
		s := v.regionStatus(v.region("us-west"))
		if s.GetNote() != wantNote || s.GetFreshness() != "own" || s.GetLeader() != "us-west-1" {
			t.Errorf("expected %q, found %q (%s, leader %s)", wantNote, s.GetNote(), s.GetFreshness(), s.GetLeader())
		}
	}
}

// The stream arrives through us-west-2 of the local region. It has announced change 12, and healthyView has 9, so the lag is 3.
func TestRelayedStreamNamesTheRegionThatRelays(t *testing.T) {
	v := healthyView()
	r := v.region("eu-central")
	r.Link.Upstream = "us-west-2"
	r.Link.Announced.Seq = 12
	if s := v.regionStatus(r); s.GetRelayedBy() != "us-west" || s.GetStreamFrom() != "us-west-2" || s.GetLag() != 3 {
		t.Errorf("expected a relay by us-west-2 and a lag of 3, found %v", s)
	}
}

func TestStatusRaftRole(t *testing.T) {
	for want, setup := range map[string]func(*View){
		"follower":  func(v *View) { v.Stats.State = "Follower" },
		"leader":    func(v *View) { v.Stats.State = "Leader" },
		"candidate": func(v *View) { v.Stats.State = "Candidate" },
		"standby": func(v *View) {
			v.Stats.State = "Follower"
			v.Stats.Servers[0].Voter = false
		},
		"halted": func(v *View) {
			v.Stats.State = "Shutdown"
			v.RaftErrors = []error{errors.New("x"), state.ErrHalted}
		},
	} {
		v := healthyView()
		setup(v)
		got := v.raft()
		if got.GetState() != want {
			t.Errorf("expected %s, found %v", want, got)
		}
		if hasReason := got.GetHalted() != ""; hasReason != (want == "halted") {
			t.Errorf("expected a reason for halting exactly in the state halted, found %v", got)
		}
	}
}

func TestStatusOfCluster(t *testing.T) {
	since := noon.Add(-time.Minute)
	for name, c := range map[string]struct {
		setup     func(*View)
		wantStale bool
	}{
		"all is well":     {func(*View) {}, false},
		"another is lost": {func(v *View) { v.Features = append(v.Features, reachability.Snapshot{"b": {Region: "eu-central"}}) }, false},
		"it is lost": {func(v *View) {
			v.Features = append(v.Features, reachability.Snapshot{"a": {Region: "eu-central", Since: since}})
		}, true},
		"its region is out": {func(v *View) {
			v.region("eu-central").Reach = catalog.Out
			v.region("eu-central").Since = since
		}, true},
	} {
		v := healthyView()
		c.setup(v)
		s := v.clusterStatus(&ClusterView{Cluster: catalog.Cluster{Name: "a"}, Region: "eu-central"})
		if (s.GetSourceError() != "") != c.wantStale || s.GetStaleSince().AsTime().Equal(since) != c.wantStale {
			t.Errorf("%s: found %v", name, s)
		}
	}
}
