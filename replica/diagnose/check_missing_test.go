package diagnose

import (
	"encoding/json"
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/machine/leases"
)

// addRecord stores an object in which the cluster REGION-0 shares the entries with the other regions.
func (v *View) addRecord(kind catalog.ObjectKind, region string, entries ...any) *catalog.Object {
	spec, _ := json.Marshal(map[string]any{"entries": entries})
	o := &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: region + "-0"},
		Version: catalog.ObjectVersion{Region: region}, Spec: spec}
	v.Conditions.ClusterRegion = map[string]string{"us-west-0": "us-west", "eu-central-0": "eu-central"}
	v.Objects = append(v.Objects, o)
	return o
}

var machine = netip.MustParseAddr("10.0.0.7")

// withLoss returns a setup in which shop/SERVICE lost its last machine in the region age ago. crash is how the program exited,
// or "" if the machine died. In the healthy view, checkout has endpoints in us-west, and cart has none anywhere.
func withLoss(region, service, crash string, age time.Duration) func(*View) {
	return func(v *View) {
		name := catalog.ServiceName{Namespace: "shop", Name: service}
		v.addRecord(leases.LossKind, region, leases.Loss{Service: name, At: noon.Add(-age), Machine: machine, Crash: crash})
		v.Features = append(v.Features, leases.Snapshot{})
	}
}

// withCheckNeverPassed returns a setup with a program of shop/SERVICE that has waited for age to pass its first health check.
func withCheckNeverPassed(service string, age time.Duration) func(*View) {
	return withLeases(func(s *leases.Snapshot, now time.Time) {
		name := catalog.ServiceName{Namespace: "shop", Name: service}
		s.Waiting = []leases.Waiting{{Service: name, Machine: machine, Reason: "status 404", Since: now.Add(-age)}}
	})
}

var _ = registerCases([]problemCase{{
	name:     "the last program has crashed",
	setup:    withLoss("us-west", "cart", "exit status 2", time.Second),
	want:     []finding{{Severity: "error", Code: "service-lost", Subject: "service shop/cart in cluster us-west-0"}},
	wantText: `10.0.0.7, has crashed ("exit status 2")`,
}, {
	name:     "the last machine of another region has died",
	setup:    withLoss("eu-central", "checkout", "", time.Second),
	want:     []finding{{Severity: "warning", Code: "service-lost", Subject: "service shop/checkout in cluster eu-central-0"}},
	wantText: "the machine has died",
}, {
	name:     "a service was lost long ago",
	setup:    withLoss("us-west", "cart", "", 2*time.Hour),
	want:     []finding{{Severity: "info", Code: "service-lost", Subject: "service shop/cart in cluster us-west-0"}},
	wantText: "ends after a day",
}, {
	name:  "a service was lost yesterday",
	setup: withLoss("us-west", "cart", "", 25*time.Hour),
}, {
	name:  "a lost service is back",
	setup: withLoss("us-west", "checkout", "", time.Second),
}, {
	name: "a loss that another region has recorded for the cluster is ignored",
	setup: func(v *View) {
		withLoss("us-west", "cart", "", time.Second)(v)
		v.Objects[0].Version.Region = "eu-central"
	},
}, {
	name:  "the only program starts",
	setup: withCheckNeverPassed("cart", 10*time.Second),
}, {
	name:     "the check of the only program never passes",
	setup:    withCheckNeverPassed("cart", time.Minute),
	want:     []finding{{Severity: "error", Code: "check-never-passed", Subject: "service shop/cart in cluster west-1"}},
	wantText: "status 404",
}, {
	name:  "a program of a rolling restart is slow",
	setup: withCheckNeverPassed("checkout", 2*time.Minute),
}, {
	name:     "the check of one of several programs never passes",
	setup:    withCheckNeverPassed("checkout", 10*time.Minute),
	want:     []finding{{Severity: "warning", Code: "check-never-passed", Subject: "service shop/checkout in cluster west-1"}},
	wantText: "status 404",
}}...)

// stillServing marks a region that has not lost its Envoys.
const stillServing time.Duration = 0

var edgeGateway = traffic.Name{Namespace: "shop", Name: "edge"}

// withGatewayEnvoys adds the Gateway shop/edge, which was applied age ago. lost lists the regions that have ever had an Envoy
// for it, each with the time since its last Envoy was lost, or stillServing.
func withGatewayEnvoys(age time.Duration, lost map[string]time.Duration) func(*View) {
	return func(v *View) {
		key := catalog.ObjectKey{Kind: compile.StoredGateway, Name: edgeGateway.String()}
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: key, Version: catalog.ObjectVersion{HLC: noon.Add(-age).UnixNano()}})
		gateways := func() []*ingress.Gateway { return []*ingress.Gateway{{Name: edgeGateway}} }
		v.Features = append(v.Features, ingresscheck.Unserved{Gateways: gateways})
		for region, ago := range lost {
			p := ingresscheck.Presence{Gateway: edgeGateway}
			if ago != stillServing {
				p.Lost = noon.Add(-ago)
				p.Last = machine
			}
			v.addRecord(ingresscheck.PresenceKind, region, p)
		}
	}
}

var _ = registerCases([]problemCase{{
	name:  "a Gateway is new",
	setup: withGatewayEnvoys(time.Minute, nil),
}, {
	name:     "a Gateway never had an Envoy",
	setup:    withGatewayEnvoys(time.Hour, nil),
	want:     []finding{{Severity: "warning", Code: "ingress-no-envoy", Subject: "gateway/shop/edge"}},
	wantText: "ingress bootstrap",
}, {
	name:  "only another region serves a Gateway",
	setup: withGatewayEnvoys(time.Hour, map[string]time.Duration{"eu-central": stillServing}),
}, {
	name:     "the only Envoy of a Gateway died",
	setup:    withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 48 * time.Hour}),
	want:     []finding{{Severity: "error", Code: "ingress-no-envoy", Subject: "gateway/shop/edge in cluster us-west-0"}},
	wantText: "10.0.0.7",
}, {
	name:     "one region lost its Envoys",
	setup:    withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": stillServing, "eu-central": time.Minute}),
	want:     []finding{{Severity: "warning", Code: "ingress-no-envoy", Subject: "gateway/shop/edge in cluster eu-central-0"}},
	wantText: "other clusters still serve",
}, {
	name:  "a Gateway has moved",
	setup: withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": stillServing, "eu-central": 2 * time.Hour}),
}, {
	name: "a Gateway of Kubernetes lost its pods",
	setup: func(v *View) {
		withGatewayEnvoys(0, nil)(v)
		v.addRecord(ingresscheck.PresenceKind, "us-west", ingresscheck.Presence{Gateway: edgeGateway, OfCluster: true, Lost: noon})
	},
	want:     []finding{{Severity: "error", Code: "ingress-no-envoy", Subject: "gateway/shop/edge in cluster us-west-0"}},
	wantText: "kubectl -n shop describe gateway edge",
}}...)
