package locality

import (
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
)

// This file checks that no policy makes a failure worse. A modelled server answers every request, or none, and its health says
// which. Overload is not modelled: capacity_test.go covers it.

// loss is a service after some of its servers have failed.
type loss struct {
	clusters []string // in the notation of clusterOf
	pods     []bool   // which clusters report their pods' readiness, instead of having a health check
	out      string   // a region that is out, or ""
	client   string
}

func drawLoss(t *rapid.T) loss {
	l := loss{client: rapid.SampledFrom([]string{"us-west/a", "us-west", "asia-east/b", "sa-east"}).Draw(t, "client")}
	servers := rapid.OneOf(
		rapid.StringMatching(`h{1,8}`), rapid.StringMatching(`u{1,8}`),
		rapid.StringMatching(`hu{1,8}`), rapid.StringMatching(`[hhuudx]{1,8}`),
	)
	for _, region := range testRegions[:rapid.IntRange(2, 4).Draw(t, "regions")] {
		spec := region + "/a " + servers.Draw(t, region+"/a")
		if rapid.Bool().Draw(t, "two zones") {
			spec += " /b " + servers.Draw(t, region+"/b")
		}
		l.clusters = append(l.clusters, spec)
		l.pods = append(l.pods, rapid.IntRange(0, 3).Draw(t, "pods") == 3)
	}
	if rapid.IntRange(0, 5).Draw(t, "outage") == 5 {
		l.out = rapid.SampledFrom(testRegions).Draw(t, "out")
	}
	return l
}

// plain returns the input without any policy.
func (l loss) plain() Input {
	in := world(l.clusters...).from(l.client).policy(catalog.Policy{})
	in.Conditions.RTT["af-south"] = 95 * time.Millisecond
	for i, b := range in.Service.Backends {
		if l.pods[i] {
			b.Set.Source = "kube"
		}
		for j := range b.Set.Endpoints {
			b.Set.Endpoints[j].Address = netip.AddrFrom4([4]byte{10, 0, byte(i), byte(j)})
		}
	}
	if l.out != "" {
		in.reach(l.out, catalog.Out)
	}
	return in
}

// failing returns the part of all requests that fail, from 0 to 1. A draining server counts as failed, because it may stop at any time.
func (l loss) failing(res Resolution) float64 {
	var answered float64
	for _, p := range res.Priorities {
		for _, at := range p.Localities {
			for _, e := range at.Endpoints {
				if e.Weight > 0 && e.Health.Available() && at.Region != l.out {
					answered += float64(at.Weight) / Unit * float64(e.Weight) / float64(sumWeights(at.Endpoints))
				}
			}
		}
	}
	return 1 - answered
}

// option is a setting that changes where traffic goes.
type option struct {
	name string
	// removes is true if the option takes endpoints out on purpose. If health is ignored everywhere, the others may then fail more.
	removes bool
	apply   func(*rapid.T, *Input, *catalog.Policy)
}

func drawRegions(t *rapid.T) []string {
	return rapid.SliceOfNDistinct(rapid.SampledFrom(testRegions), 2, 4, rapid.ID[string]).Draw(t, "regions")
}

func drawLocality(t *rapid.T) catalog.Locality {
	return catalog.Locality{
		Region: rapid.SampledFrom(testRegions).Draw(t, "region"),
		Zone:   rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "zone"),
	}
}

func drawWeights(t *rapid.T, least uint32) map[string]uint32 {
	place := rapid.Custom(func(t *rapid.T) string { return drawLocality(t).String() })
	return rapid.MapOfN(place, rapid.SampledFrom([]uint32{least, 10, 90}), 1, 4).Draw(t, "weights")
}

// options has every way to steer traffic, except two fields of a policy. failoverRegions forbids regions whatever happens, and
// panicThresholdPercent says when to send traffic to endpoints that fail their check.
var options = []option{
	{name: "regionOrder", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) { p.RegionOrder = drawRegions(t) }},
	{name: "regionOrderFrom", apply: func(t *rapid.T, in *Input, p *catalog.Policy) {
		p.RegionOrderFrom = map[string][]string{in.Client.Region: drawRegions(t)}
	}},
	{name: "fixedOrder", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) { p.RegionOrder, p.FixedOrder = drawRegions(t), new(true) }},
	{name: "weights", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) { p.Weights = drawWeights(t, 1) }},
	{name: "regionGroups", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) { p.RegionGroups = [][]string{drawRegions(t)} }},
	{name: "spreadWithin", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) {
		p.SpreadWithin = new(catalog.Duration(rapid.SampledFrom([]time.Duration{15, 200}).Draw(t, "ms") * time.Millisecond))
	}},
	{name: "overprovisioningPercent", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) {
		p.OverprovisioningPercent = rapid.Uint32Range(100, 300).Draw(t, "percent")
	}},
	{name: "ramp", apply: func(t *rapid.T, in *Input, _ *catalog.Policy) {
		in.Ramp = Factors{}
		for _, region := range drawRegions(t)[1:] {
			in.Ramp[catalog.Locality{Region: region, Zone: "a"}] = rapid.Uint32Range(rampFloor, Unit).Draw(t, "factor")
		}
	}},
	{name: "outsideTraffic", apply: func(_ *rapid.T, _ *Input, p *catalog.Policy) { p.OutsideTraffic = &catalog.OutsideTraffic{} }},
	{name: "skipProbes", apply: func(_ *rapid.T, _ *Input, p *catalog.Policy) { p.SkipProbes = new(true) }},
	{name: "safety", apply: func(t *rapid.T, _ *Input, p *catalog.Policy) {
		p.Safety = &catalog.Safety{MinRegions: rapid.Uint32Range(0, 3).Draw(t, "regions"), MinEndpointsPercent: 20}
	}},
	{name: "capacity", apply: func(t *rapid.T, in *Input, p *catalog.Policy) {
		demand := map[string]uint32{in.Client.Region: rapid.Uint32Range(1, 300).Draw(t, "demand")}
		p.Capacity = &catalog.Capacity{RequestsPerEndpoint: 10, UnreportedDemand: demand}
	}},
	{name: "preferLocalCluster", apply: func(_ *rapid.T, in *Input, _ *catalog.Policy) {
		in.Cluster = in.Client.Region + "-1"
		in.config().Policy.LoadBalancer = &traffic.LoadBalancer{PreferLocalCluster: true}
	}},
	{name: "weight 0", removes: true, apply: func(t *rapid.T, _ *Input, p *catalog.Policy) { p.Weights = drawWeights(t, 0) }},
	{name: "failback", removes: true, apply: func(t *rapid.T, in *Input, _ *catalog.Policy) {
		in.Service.Holds = []catalog.Hold{{Failure: catalog.Failure{Locality: drawLocality(t), Service: checkout}, Everywhere: true}}
	}},
	{name: "evacuation", removes: true, apply: func(t *rapid.T, in *Input, _ *catalog.Policy) {
		in.evacuate(drawLocality(t).Region, fromTheStart)
	}},
	{name: "partial evacuation", removes: true, apply: func(t *rapid.T, in *Input, _ *catalog.Policy) {
		at := drawLocality(t)
		e := &catalog.ActiveEvacuation{Object: &catalog.Object{ObjectKey: catalog.ObjectKey{Name: "e"}}}
		e.Scope = catalog.Scope{Region: at.Region, Zone: at.Zone}
		e.Share = rapid.Uint32Range(1, 10).Draw(t, "tenths") * Unit / 10
		in.Service.Evacuations = []*catalog.ActiveEvacuation{e}
	}},
	{name: "drill", removes: true, apply: func(t *rapid.T, in *Input, _ *catalog.Policy) {
		in.drill("d", drawLocality(t).String(), 10*rapid.IntRange(1, 10).Draw(t, "tenths"))
	}},
	{name: "breaker", removes: true, apply: func(t *rapid.T, in *Input, _ *catalog.Policy) {
		states := []catalog.BreakerState{catalog.BreakerOpen, catalog.BreakerProbing, catalog.BreakerHalfOpen}
		b := catalog.Breaker{Locality: drawLocality(t), State: rapid.SampledFrom(states).Draw(t, "state"), TrialPercent: 10}
		in.Service.Breakers = map[string]*catalog.BreakerDecision{in.Client.Region: {Breakers: []catalog.Breaker{b}}}
		in.Reporting = true
	}},
}

func drawOptions(t *rapid.T) (chosen []option) {
	for _, i := range rapid.SliceOfNDistinct(rapid.IntRange(0, len(options)-1), 2, 5, rapid.ID[int]).Draw(t, "options") {
		t.Log(options[i].name)
		chosen = append(chosen, options[i])
	}
	return chosen
}

// checkNoWorse compares the requests that fail with and without some options.
func checkNoWorse(t *rapid.T, chosen ...option) {
	l := drawLoss(t)
	plain := Resolve(l.plain())
	in := l.plain()
	var policy catalog.Policy
	removes := false
	for _, o := range chosen {
		o.apply(t, &in, &policy)
		removes = removes || o.removes
	}
	res := Resolve(in.policy(policy))
	trustsHealth := func(p Priority) bool { return !p.Panic && p.Load > 0 }
	if removes && plain.Panic && !slices.ContainsFunc(plain.Priorities, trustsHealth) {
		return
	}
	rounding := 1e-4
	if plain.Panic { // loads are whole percentages, and the order decides which priority gets the remainder
		rounding = float64(len(plain.Priorities)) / 100
	}
	if got, want := l.failing(res), l.failing(plain); got > want+rounding {
		t.Fatalf("%+v: %.1f %% fail in %s, and %.1f %% in plain %s", l, 100*got, formatPriorities(res), 100*want, formatPriorities(plain))
	}
}

func TestNoOptionMakesMoreRequestsFailThanPlainFailover(t *testing.T) {
	for _, o := range options {
		t.Run(o.name, rapid.MakeCheck(func(t *rapid.T) {
			for range 5 {
				checkNoWorse(t, o)
			}
		}))
	}
	t.Run("combined", rapid.MakeCheck(func(t *rapid.T) { checkNoWorse(t, drawOptions(t)...) }))
}

// A new field of a policy must be added to options, or be exempted here.
func TestEveryPolicyFieldIsComparedWithPlainFailover(t *testing.T) {
	covered := map[string]bool{"failoverRegions": true, "panicThresholdPercent": true, "outsideTraffic": true, "testRequest": true}
	covered["closeConnections"], covered["ignoreCallers"] = true, true // they change no resolution
	covered["inherit"] = true                                          // the catalog has applied it
	covered["singleWriter"] = true                                     // it prefers a failure to a wrong server
	for _, o := range options {
		covered[o.name] = true
	}
	for field := range reflect.TypeFor[catalog.Policy]().Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); !covered[name] {
			t.Errorf("no option is named %s", name)
		}
	}
}

// Plain failover, to which the options are compared, itself loses no request while some zone has no failed server.
func TestPlainFailoverLosesNothingWhileAZoneIsHealthy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLoss(t)
		l.clusters[0] += " /c " + rapid.StringMatching(`h{1,3}`).Draw(t, "healthy zone")
		l.out = ""
		if res := Resolve(l.plain()); l.failing(res) > 1e-4 {
			t.Fatalf("%+v: %.1f %% fail in %s", l, 100*l.failing(res), formatPriorities(res))
		}
	})
}

// Envoy and gRPC get the localities without traffic as backups, and take every listed server for healthy. They must not fail over
// to servers that are known to be down, unless health checks are ignored everywhere.
func TestNoFailedServerStandsBy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLoss(t)
		// These two regions are too weak for all traffic, so that the second one is in panic mode.
		l.clusters = append(l.clusters[:1], "asia-east/a hu", "eu-central/a huuuuu")
		l.pods, l.out = []bool{l.pods[0], false, false}, ""
		res := Resolve(l.plain())
		for _, p := range res.Priorities {
			for _, at := range p.Localities {
				if at.Weight == 0 && slices.ContainsFunc(at.Endpoints, func(e Endpoint) bool { return e.Weight > 0 && !e.Health.Available() }) {
					t.Fatalf("%+v: a failed server in %s stands by in %s", l, at, formatPriorities(res))
				}
			}
		}
	})
}

// A client on the internet tries only one address. Whatever the options, it gets a working gateway while there is one.
func TestPublicHostNameLosesNothingWhileAGatewayWorks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLoss(t)
		l.clusters[0] += "h"
		l.out = ""
		in := l.plain()
		var policy catalog.Policy
		for _, o := range drawOptions(t) {
			o.apply(t, &in, &policy)
		}
		if res := Resolve(in.policy(policy).public(publiczone.Probe{})); l.failing(res) > 1e-4 {
			t.Fatalf("%+v: %.1f %% fail in %s", l, 100*l.failing(res), formatPriorities(res))
		}
	})
}

// A split loses no request if one service with the servers of both versions would lose none.
func TestSplitMakesNoRequestFailThatPlainFailoverAnswers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, canary := drawLoss(t), drawLoss(t)
		in := l.plain().versionOf("checkout-canary", canary.plain().Service.Backends)
		in.split(allClusters, "checkout", 90, "checkout-canary", 10)
		together := l.plain()
		together.Service.Backends = append(together.Service.Backends, canary.plain().Service.Backends...)
		if res := Resolve(in); l.failing(Resolve(together)) < 1e-4 && l.failing(res) > 1e-4 {
			t.Fatalf("%+v with %+v: %.1f %% fail in %s", l, canary, 100*l.failing(res), formatPriorities(res))
		}
	})
}

// The clusters' own splits lose no request if the service without them would lose none.
func TestClusterSplitMakesNoRequestFailThatPlainFailoverAnswers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, canary := drawLoss(t), drawLoss(t)
		in := l.plain().versionOf("checkout-canary", canary.plain().Service.Backends)
		for _, region := range drawRegions(t)[1:] {
			in.split(region+"-1", "checkout", 90, "checkout-canary", 10)
		}
		if res := Resolve(in); l.failing(Resolve(l.plain())) < 1e-4 && l.failing(res) > 1e-4 {
			t.Fatalf("%+v with %+v: %.1f %% fail in %s", l, canary, 100*l.failing(res), formatPriorities(res))
		}
	})
}

// A policy's own threshold applies to health checks exactly as in Envoy. It never brings back a pod that is not ready.
func TestExplicitPanicThresholdAppliesOnlyToHealthChecks(t *testing.T) {
	for _, tt := range []struct {
		name      string
		loss      loss
		threshold *uint32
		failing   float64
	}{
		{ // Envoy gives the first priority 8 % in panic mode, and 19 of its 20 endpoints are down.
			name:      "Envoy's example",
			loss:      loss{clusters: []string{"us-west/a " + healthLetters(1, 0, 20), "eu-central/a " + healthLetters(13, 0, 20)}},
			threshold: new(uint32(50)),
			failing:   0.08 * 19 / 20,
		},
		{name: "a high threshold", loss: loss{clusters: []string{"us-west/a hhu"}}, threshold: new(uint32(80)), failing: 1.0 / 3},
		{name: "a healthy zone", loss: loss{clusters: []string{"eu-central/a h /b uuu"}}, threshold: new(uint32(50)), failing: 0.75},
		{name: "a healthy zone, by default", loss: loss{clusters: []string{"eu-central/a h /b uuu"}}},
		{name: "pods", loss: loss{clusters: []string{"us-west/a huuu"}, pods: []bool{true}}, threshold: new(uint32(100))},
	} {
		tt.loss.client = "us-west/a"
		if tt.loss.pods == nil {
			tt.loss.pods = make([]bool, len(tt.loss.clusters))
		}
		res := Resolve(tt.loss.plain().policy(catalog.Policy{PanicThresholdPercent: tt.threshold}))
		if got := tt.loss.failing(res); math.Abs(got-tt.failing) > 1e-4 {
			t.Errorf("%s: %.1f %% fail in %s, want %.1f %%", tt.name, 100*got, formatPriorities(res), 100*tt.failing)
		}
	}
}

// When a drill takes out the only healthy region, its traffic goes to the one working server. The plan of the drill still warns
// that a real outage would cause panic mode.
func TestDrillCausesNoPanicButPredictsIt(t *testing.T) {
	for servers, want := range map[string]bool{"huuu": true, "hhhu": false} {
		in := world("eu-central/a "+servers, "us-west/a hh").policy(catalog.Policy{PanicThresholdPercent: new(uint32(50))})
		res := Resolve(in.drill("d", "us-west", 100))
		if res.Panic || res.Drill.LossPanics != want {
			t.Errorf("%s remain: got %s and %+v, want no panic mode and the prediction %v", servers, formatPriorities(res), res.Drill, want)
		}
	}
}

// Machines that stop are draining until they are removed.
func TestDrainingEndpointsMoveNoTrafficAndBreakNoRule(t *testing.T) {
	in := world("asia-east/a h", "eu-central/a hh", "us-west/a hxxxxx").
		policy(catalog.Policy{Safety: &catalog.Safety{MinEndpointsPercent: 75}}).evacuate("asia-east", fromTheStart)
	if res := Resolve(in); res.Priorities[0].Load != 100 || len(res.Ignored) > 0 {
		t.Errorf("got %s and ignored %v, want all traffic in us-west and the evacuation in effect", formatPriorities(res), res.Ignored)
	}
}

// The endpoints that fail their check may be dead, or the standbys of a database.
func TestOneHealthyEndpointPreventsPanicByDefault(t *testing.T) {
	for _, in := range []Input{world("us-west/a huu"), world("us-west/a uuuuuuuuud"), world("eu-central/a uuuh", "us-west/a uuu")} {
		res := Resolve(in)
		if res.Panic || res.Empty() {
			t.Errorf("got %s, want only the available endpoint", formatPriorities(res))
		}
	}
}
