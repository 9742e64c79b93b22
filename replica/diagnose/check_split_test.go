package diagnose

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/selfcheck"
)

// cutOff makes eu-central unreachable. Three services each have an endpoint there that fails this replica's probes, and an
// endpoint in us-west with the health here.
func cutOff(v *View, reach catalog.Reach, here catalog.Health) {
	v.region("eu-central").Reach = reach
	v.Services = nil
	for _, name := range []string{"cart", "checkout", "search"} {
		v.Services = append(v.Services, twoRegionService(name, here, catalog.Unhealthy))
	}
}

// answersAgain makes eu-central unreachable since a minute ago. Its heartbeats and its stream are current.
func answersAgain(v *View) {
	r := v.region("eu-central")
	r.Reach = catalog.ControlPlaneLost
	r.Since = noon.Add(-time.Minute)
}

var _ = registerCases(
	problemCase{
		name:     "a region that is out needs no command, and its gossip ports are not the first suspect",
		setup:    func(v *View) { cutOff(v, catalog.Out, catalog.Healthy) },
		want:     []finding{{Severity: "error", Code: "region-out", Subject: "region eu-central"}},
		wantText: "has cut them off. Failover needs no command, and the region reconnects by itself",
	},
	problemCase{
		name:     "an unreachable region is not repeated for each service",
		setup:    func(v *View) { cutOff(v, catalog.Out, catalog.Healthy) },
		want:     []finding{{Severity: "error", Code: "region-out", Subject: "region eu-central"}},
		wantText: "its replicas answer heartbeats",
	},
	problemCase{
		name:     "the probes of some services fail in an unreachable region",
		setup:    func(v *View) { cutOff(v, catalog.ControlPlaneLost, catalog.Healthy) },
		want:     []finding{{Severity: "error", Code: "region-control-plane-lost", Subject: "region eu-central"}},
		wantText: "known to work from here for shop/cart, shop/checkout, shop/search",
	},
	problemCase{
		name: "services run only in an unreachable region",
		setup: func(v *View) {
			cutOff(v, catalog.Out, catalog.Healthy)
			for _, s := range v.Services {
				s.Backends = s.Backends[1:]
			}
		},
		want: []finding{
			{Severity: "error", Code: "region-out", Subject: "region eu-central"},
			{Severity: "error", Code: "no-healthy-endpoint", Subject: "3 services"},
		},
		wantText: "they may be healthy in their own regions",
	},
	problemCase{
		name: "a service fails here while its other region is unreachable",
		setup: func(v *View) {
			cutOff(v, catalog.Out, catalog.Unhealthy)
			v.Services = v.Services[:1]
		},
		want: []finding{
			{Severity: "error", Code: "no-healthy-endpoint", Subject: "service shop/cart"},
			{Severity: "error", Code: "region-out", Subject: "region eu-central"},
		},
		wantText: "some are in unreachable regions, and of the others, their health check fails",
	},
	problemCase{
		name: "an unreachable region causes panic mode",
		setup: func(v *View) {
			cutOff(v, catalog.ControlPlaneLost, catalog.Healthy)
			for _, s := range v.Services {
				v.Panics = append(v.Panics, Panic{Service: s, Since: noon.Add(-time.Minute)})
			}
		},
		want: []finding{
			{Severity: "error", Code: "region-control-plane-lost", Subject: "region eu-central"},
			{Severity: "warning", Code: "service-in-panic", Subject: "3 services"},
		},
		wantText: "shop/cart",
	},
	problemCase{
		name: "the network is split",
		setup: func(v *View) {
			cutOff(v, catalog.Out, catalog.Healthy)
			for i, reach := range []catalog.Reach{catalog.Out, catalog.ControlPlaneLost, catalog.Silent} {
				r := *v.region("eu-central")
				r.Name = fmt.Sprint("far-", i)
				r.Reach = reach
				v.Regions = append(v.Regions, &r)
			}
		},
		want:     []finding{{Severity: "error", Code: "region-out", Subject: "regions eu-central, far-0, far-1, far-2"}},
		wantText: "the endpoints in eu-central, far-0 do not answer either",
	},
	problemCase{
		name: "heartbeats pass, and the stream does not",
		setup: func(v *View) {
			r := v.region("eu-central")
			r.Reach = catalog.ControlPlaneLost
			r.Since = noon.Add(-time.Minute)
			r.Link.LastEvent = noon.Add(-time.Minute)
		},
		want:     []finding{{Severity: "error", Code: "region-control-plane-lost", Subject: "region eu-central"}},
		wantText: "the gossip ports are open",
	},
	problemCase{
		name:     "a region is returning",
		setup:    answersAgain,
		want:     []finding{{Severity: "error", Code: "region-control-plane-lost", Subject: "region eu-central"}},
		wantText: "it is returning: its replicas answer again, and its stream is up to date\nwait a few seconds",
	},
	problemCase{
		name: "a region is returning to an isolated one",
		setup: func(v *View) {
			answersAgain(v)
			v.Conditions.Isolated = true
		},
		want:     []finding{{Severity: "error", Code: "isolated", Subject: "region us-west"}},
		wantText: "another region is returning: its replicas answer again, and its stream is up to date\nwait a few seconds",
	},
	problemCase{
		name: "a path drops large packets",
		setup: func(v *View) {
			v.Features = append(v.Features, selfcheck.LargePackets{Replicas: []catalog.Replica{v.member("eu-central-0").Replica}})
		},
		want:     []finding{{Severity: "error", Code: "large-packets-dropped", Subject: "replica us-west-0"}},
		wantText: "lower the MTU",
	},
)

// A region's time is that of its nearest live replica. It is 0 without a measurement, and for the local region us-west.
func TestStatusShowsMeasuredRoundTripTimes(t *testing.T) {
	v := healthyView()
	for name, rtt := range map[string]time.Duration{"eu-central-0": 5, "eu-central-1": 80, "eu-central-2": 81, "us-west-1": 1} {
		v.member(name).RTT = rtt
	}
	v.member("eu-central-0").Liveness = "dead"
	for region, want := range map[string]time.Duration{"eu-central": 80, "asia-east": 0, "us-west": 0} {
		if got := measuredRTT(region, v.Members); got != want {
			t.Errorf("%s: expected %d, found %d", region, want, got)
		}
	}
}
