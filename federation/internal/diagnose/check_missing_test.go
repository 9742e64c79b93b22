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

var _ = provoke([]problemCase{
	{"the last program has crashed", withLoss("us-west", "cart", "exit status 2", time.Second),
		"error service-lost service shop/cart in cluster us-west-0", `10.0.0.7, has crashed ("exit status 2")`},
	{"the last machine of another region has died", withLoss("eu-central", "checkout", "", time.Second),
		"warning service-lost service shop/checkout in cluster eu-central-0", "the machine has died"},
	{"a service was lost long ago", withLoss("us-west", "cart", "", 2*time.Hour),
		"info service-lost service shop/cart in cluster us-west-0", "ends after a day"},
	{"a service was lost yesterday", withLoss("us-west", "cart", "", 25*time.Hour), "", ""},
	{"a lost service is back", withLoss("us-west", "checkout", "", time.Second), "", ""},
	{"a region records a loss of another one", func(v *View) {
		withLoss("us-west", "cart", "", time.Second)(v)
		v.Objects[0].Version.Region = "eu-central"
	}, "", ""},
	{"the only program starts", withWaiting("cart", 10*time.Second), "", ""},
	{"its check never passes", withWaiting("cart", time.Minute),
		"error check-never-passed service shop/cart in cluster west-1", "status 404"},
	{"a program of a rolling restart is slow", withWaiting("checkout", 2*time.Minute), "", ""},
	{"one of several never passes", withWaiting("checkout", 10*time.Minute),
		"warning check-never-passed service shop/checkout in cluster west-1", "status 404"},
}...)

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

var _ = provoke([]problemCase{
	{"a Gateway is new", withGatewayEnvoys(time.Minute, nil), "", ""},
	{"a Gateway never had an Envoy", withGatewayEnvoys(time.Hour, nil), "warning ingress-no-envoy gateway/shop/edge", "ingress bootstrap"},
	{"an older replica may have its Envoy", func(v *View) {
		withGatewayEnvoys(time.Hour, nil)(v)
		v.Members[0].MaxProtocol = 14
	}, "", ""},
	{"only another region serves a Gateway", withGatewayEnvoys(time.Hour, map[string]time.Duration{"eu-central": 0}), "", ""},
	{"the only Envoy of a Gateway died", withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 48 * time.Hour}),
		"error ingress-no-envoy gateway/shop/edge in cluster us-west-0", "10.0.0.7"},
	{"one region lost its Envoys", withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 0, "eu-central": time.Minute}),
		"warning ingress-no-envoy gateway/shop/edge in cluster eu-central-0", "other clusters still serve"},
	{"a Gateway has moved", withGatewayEnvoys(time.Hour, map[string]time.Duration{"us-west": 0, "eu-central": 2 * time.Hour}), "", ""},
	{"a Gateway of Kubernetes lost its pods", func(v *View) {
		withGatewayEnvoys(0, nil)(v)
		v.addRecord(ingresscheck.PresenceKind, "us-west", ingresscheck.Presence{Gateway: edgeGateway, OfCluster: true, Lost: noon})
	}, "error ingress-no-envoy gateway/shop/edge in cluster us-west-0", "kubectl -n shop describe gateway edge"},
}...)
