package diagnose

import (
	"encoding/json"
	"net/netip"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/ingresscheck"
	"github.com/federator/federator/internal/machine/leases"
	"github.com/federator/federator/internal/policy/traffic"
)

// addRecord stores a record of the first cluster of a region.
func (v *View) addRecord(kind catalog.ObjectKind, region string, entries ...any) *catalog.Object {
	spec, _ := json.Marshal(map[string]any{"entries": entries})
	o := &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: region + "-0"},
		Version: catalog.ObjectVersion{Region: region}, Spec: spec}
	v.Conditions.ClusterRegion = map[string]string{"us-west-0": "us-west", "eu-central-0": "eu-central"}
	v.Objects = append(v.Objects, o)
	return o
}

var machine = netip.MustParseAddr("10.0.0.7")

func withLoss(region, service, crash string, age time.Duration) func(*View) {
	return func(v *View) {
		name := catalog.ServiceName{Namespace: "shop", Name: service}
		v.addRecord(leases.LossKind, region, leases.Loss{Service: name, At: noon.Add(-age), Machine: machine, Crash: crash})
		v.Features = append(v.Features, leases.Snapshot{})
	}
}

func withWaiting(service string, age time.Duration) func(*View) {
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
	name: "a region records a loss of another one",
	setup: func(v *View) {
		withLoss("us-west", "cart", "", time.Second)(v)
		v.Objects[0].Version.Region = "eu-central"
	},
}, {
	name:  "the only program starts",
	setup: withWaiting("cart", 10*time.Second),
}, {
	name:     "its check never passes",
	setup:    withWaiting("cart", time.Minute),
	want:     []finding{{Severity: "error", Code: "check-never-passed", Subject: "service shop/cart in cluster west-1"}},
	wantText: "status 404",
}, {
	name:  "a program of a rolling restart is slow",
	setup: withWaiting("checkout", 2*time.Minute),
}, {
	name:     "one of several never passes",
	setup:    withWaiting("checkout", 10*time.Minute),
	want:     []finding{{Severity: "warning", Code: "check-never-passed", Subject: "service shop/checkout in cluster west-1"}},
	wantText: "status 404",
}}...)

var edgeGateway = traffic.Name{Namespace: "shop", Name: "edge"}

// withGatewayEnvoys applies a Gateway. Each region in lost has had Envoys for it, and has lost them that long ago, or never.
func withGatewayEnvoys(age time.Duration, lost map[string]time.Duration) func(*View) {
	return func(v *View) {
		key := catalog.ObjectKey{Kind: compile.StoredGateway, Name: edgeGateway.String()}
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: key, Version: catalog.ObjectVersion{HLC: noon.Add(-age).UnixNano()}})
		gateways := func() []*ingress.Gateway { return []*ingress.Gateway{{Name: edgeGateway}} }
		v.Features = append(v.Features, ingresscheck.Unserved{Gateways: gateways})
		for region, ago := range lost {
			p := ingresscheck.Presence{Gateway: edgeGateway}
			if ago > 0 {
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
	name: "an older replica may have its Envoy",
	setup: func(v *View) {
		withGatewayEnvoys(time.Hour, nil)(v)
		v.Members[0].MaxProtocol = 14 // a release that does not record its Envoys
	},
}, {
	name:  "only another region serves a Gateway",
	setup: withGatewayEnvoys(time.Hour, map[string]time.Duration{"eu-central": 0}),
}, {
	name:     "the only Envoy of a Gateway died",
	setup:    withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 48 * time.Hour}),
	want:     []finding{{Severity: "error", Code: "ingress-no-envoy", Subject: "gateway/shop/edge in cluster us-west-0"}},
	wantText: "10.0.0.7",
}, {
	name:     "one region lost its Envoys",
	setup:    withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 0, "eu-central": time.Minute}),
	want:     []finding{{Severity: "warning", Code: "ingress-no-envoy", Subject: "gateway/shop/edge in cluster eu-central-0"}},
	wantText: "other clusters still serve",
}, {
	name:  "a Gateway has moved",
	setup: withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 0, "eu-central": 2 * time.Hour}),
}, {
	name: "a Gateway of Kubernetes lost its pods",
	setup: func(v *View) {
		withGatewayEnvoys(0, nil)(v)
		v.addRecord(ingresscheck.PresenceKind, "us-west", ingresscheck.Presence{Gateway: edgeGateway, OfCluster: true, Lost: noon})
	},
	want:     []finding{{Severity: "error", Code: "ingress-no-envoy", Subject: "gateway/shop/edge in cluster us-west-0"}},
	wantText: "kubectl -n shop describe gateway edge",
}}...)
