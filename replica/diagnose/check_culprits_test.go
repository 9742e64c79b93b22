package diagnose

import (
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/selfcheck"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/telemetry/endpointhistory"
	"github.com/federator/federator/telemetry/endpointload/outlier"
)

// serviceWithAddresses is [serviceOf] with the addresses 10.0.0.1 and so on.
func serviceWithAddresses(name string, states ...catalog.Health) *catalog.Service {
	s := serviceOf(name, states...)
	for i := range states {
		s.Backends[0].Set.Endpoints[i].Address = netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})
	}
	return s
}

// withHistory returns a setup with a service that was created age ago, and then went through the given states, one a second.
// Without states, it adds only an empty endpoint history.
func withHistory(age time.Duration, states ...*catalog.Service) func(*View) {
	return func(v *View) {
		history := endpointhistory.New(v.Started)
		for i, s := range states {
			s.Backends[0].Set.CreatedAt = noon.Add(-age)
			history.Observe(s.Name, s, noon.Add(time.Duration(i)*time.Second-age))
		}
		v.Features = append(v.Features, history)
		if len(states) > 0 {
			v.Services = states[len(states)-1:]
		}
	}
}

func both(first, second func(*View)) func(*View) {
	return func(v *View) {
		first(v)
		second(v)
	}
}

func callCart(v *View) {
	v.Traffic = map[health.Destination]health.Traffic{{Name: cartUp.Name}: {Requests: 1}}
}

// withStoredPauses returns a setup in which the region writer has stored that the process of the replica name ("region/replica")
// was paused 15 times in a minute, most recently at last.
func withStoredPauses(name, writer string, last time.Time) func(*View) {
	return func(v *View) {
		spec, _ := json.Marshal(selfcheck.Pauses{
			Since:  noon.Add(-time.Minute),
			Last:   last,
			Period: time.Minute,
			Count:  15,
			Total:  45 * time.Second,
		})
		key := catalog.ObjectKey{Kind: selfcheck.PausesKind, Name: name}
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: key, Version: catalog.ObjectVersion{Region: writer}, Spec: spec})
		v.Features = append(v.Features, selfcheck.Pauses{})
	}
}

var cartUp, cartDown = serviceWithAddresses("cart", catalog.Healthy), serviceWithAddresses("cart", catalog.Unhealthy)

var oneOfFive = serviceWithAddresses("cart", append(slices.Repeat([]catalog.Health{catalog.Unhealthy}, 4), catalog.Healthy)...)

func withService(s *catalog.Service) func(*View) {
	return func(v *View) { v.Services = []*catalog.Service{s} }
}

func listedWithoutCheck(states ...catalog.Health) *catalog.Service {
	s := serviceWithAddresses("cart", states...)
	s.Backends[0].Set.Source = catalog.SourceFile
	s.Backends[0].Set.Ports = []catalog.Port{{Protocol: catalog.TCP, Number: 80}}
	return s
}

var _ = registerCases([]problemCase{{
	name: "one endpoint fails its check",
	setup: func(v *View) {
		v.Services = []*catalog.Service{serviceWithAddresses("cart", catalog.Healthy, catalog.Unhealthy)}
	},
	want:     []finding{{Severity: "info", Code: "endpoint-unhealthy", Subject: "service shop/cart"}},
	wantText: "1 of its 2 endpoints: 10.0.0.2 in cluster us-west-0 is unhealthy",
}, {
	name:     "one endpoint of five gets all traffic",
	setup:    withService(oneOfFive),
	want:     []finding{{Severity: "warning", Code: "endpoint-unhealthy", Subject: "service shop/cart"}},
	wantText: "only 1 of 5",
}, {
	name: "only the primary passes its check",
	setup: both(withService(oneOfFive), func(v *View) {
		v.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"shop/cart": {PanicThresholdPercent: new(uint32(0))}})
	}),
	want: []finding{{Severity: "info", Code: "endpoint-unhealthy", Subject: "service shop/cart"}},
}, {
	name:     "a listed server has never answered",
	setup:    withService(listedWithoutCheck(catalog.Healthy, catalog.Unknown)),
	want:     []finding{{Severity: "warning", Code: "endpoint-unproven", Subject: "service shop/cart"}},
	wantText: "10.0.0.2 in cluster us-west-0",
}, {
	name:  "no listed server has ever answered",
	setup: withService(listedWithoutCheck(catalog.Unknown)),
	want:  []finding{{Severity: "info", Code: "endpoint-unproven", Subject: "service shop/cart"}},
}, {
	name: "one endpoint fails its requests",
	setup: func(v *View) {
		v.Features = append(v.Features, outlier.Findings{cartUp.Name: {Rows: []outlier.Row{
			{Endpoint: outlier.Endpoint{Cluster: "us-west-0", Address: "10.0.0.1:80"}, Requests: 40, Available: true},
			{Endpoint: outlier.Endpoint{Cluster: "us-west-0", Address: "10.0.0.2:80"}, Requests: 20, Errors: 19, Available: true},
		}}})
	},
	want:     []finding{{Severity: "warning", Code: "endpoint-failing", Subject: "service shop/cart"}},
	wantText: "10.0.0.2:80 in cluster us-west-0 has failed 19 of 20 recent requests; the others have failed 0 of 40",
}, {
	name:     "an endpoint flaps",
	setup:    withHistory(30*time.Second, cartUp, cartDown, cartUp, cartDown, cartUp),
	want:     []finding{{Severity: "warning", Code: "endpoint-flapping", Subject: "service shop/cart"}},
	wantText: "10.0.0.1 in cluster us-west-0 has become unhealthy 2 times",
}, {
	name:     "a new service starts",
	setup:    withHistory(time.Minute, cartDown),
	want:     []finding{{Severity: "info", Code: "no-healthy-endpoint", Subject: "service shop/cart"}},
	wantText: "the service is new",
}, {
	name:  "a new service is called too early",
	setup: both(withHistory(time.Minute, cartDown), callCart),
	want:  []finding{{Severity: "error", Code: "no-healthy-endpoint", Subject: "service shop/cart"}},
}, {
	name:  "a new service never starts",
	setup: withHistory(endpointhistory.StartWithin, cartDown),
	want:  []finding{{Severity: "error", Code: "no-healthy-endpoint", Subject: "service shop/cart"}},
}, {
	name:  "a new service has failed",
	setup: withHistory(time.Minute, cartUp, cartDown),
	want:  []finding{{Severity: "error", Code: "no-healthy-endpoint", Subject: "service shop/cart"}},
}, {
	name:     "a new program starts",
	setup:    both(withHistory(0), withCheckNeverPassed("cart", time.Minute)),
	want:     []finding{{Severity: "info", Code: "check-never-passed", Subject: "service shop/cart in cluster west-1"}},
	wantText: "the service is new",
}, {
	name:  "a new program never starts",
	setup: both(withHistory(0), withCheckNeverPassed("cart", endpointhistory.StartWithin)),
	want:  []finding{{Severity: "error", Code: "check-never-passed", Subject: "service shop/cart in cluster west-1"}},
}, {
	name: "the replica gets no CPU",
	setup: func(v *View) {
		v.Features = append(v.Features, selfcheck.Pauses{
			Last:    noon,
			Period:  time.Minute,
			Count:   15,
			Total:   45 * time.Second,
			Longest: 4 * time.Second,
		})
	},
	want:     []finding{{Severity: "warning", Code: "replica-paused", Subject: "replica us-west-0"}},
	wantText: "did not run for 45s within 1m0s (15 pauses of up to 4s)",
}, {
	name:     "the replica drops new connections",
	setup:    func(v *View) { v.Features = append(v.Features, selfcheck.Overload{XDS: true}) },
	want:     []finding{{Severity: "warning", Code: "replica-overloaded", Subject: "replica us-west-0"}},
	wantText: "to its xDS port",
}, {
	name:     "another replica gets no CPU",
	setup:    withStoredPauses("us-west/us-west-1", "us-west", noon),
	want:     []finding{{Severity: "warning", Code: "replica-paused", Subject: "replica us-west-1"}},
	wantText: "more CPU",
}, {
	name:  "a replica of another region gets no CPU",
	setup: withStoredPauses("asia-east/a", "asia-east", noon),
	want:  []finding{{Severity: "warning", Code: "replica-paused", Subject: "replica asia-east/a"}},
}, {
	name:  "a replica's pauses ended a minute ago",
	setup: withStoredPauses("asia-east/a", "asia-east", noon.Add(-time.Minute)),
}, {
	name:  "a region reports the pauses of another region's replica",
	setup: withStoredPauses("asia-east/a", "eu-central", noon),
}}...)

// A new service without callers may be unhealthy while it starts. Its cluster and the federation must stay healthy.
func TestStartingServiceLeavesTheFederationHealthy(t *testing.T) {
	v := healthyView()
	// shop/cart was created a minute ago, and has been unhealthy since.
	withHistory(time.Minute, serviceWithAddresses("cart", catalog.Unhealthy))(v)
	e := v.Examine(t.Context(), nil)
	e.Began = noon
	// shop/search was created after the examination began, so the examination does not list it as starting. Its creation time
	// must suffice. The health of a starting service is unknown.
	later := serviceWithAddresses("search", catalog.Unhealthy)
	later.Backends[0].Set.CreatedAt = noon.Add(time.Second)
	r := health.Evaluate(health.Input{Now: noon, Examination: e, Conditions: v.Conditions, Services: append(v.Services, later)})
	if r.Federation.Level != health.Healthy || r.Cluster("us-west-0").Level != health.Healthy {
		t.Errorf("expected a healthy federation and cluster, found %+v", r)
	}
	if level := r.Service(later.Name).Level; level != health.Unknown {
		t.Errorf("expected the health of shop/search to be unknown, found %v", level)
	}
}
