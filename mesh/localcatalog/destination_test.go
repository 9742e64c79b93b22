package localcatalog

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/locality"
)

func expect(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
}

func TestASidecarDoesWhatKubeProxyWould(t *testing.T) {
	const injected, plain, foreign, clusterIP = "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.96.0.1:80"
	with := func(endpoints ...Endpoint) func(*Service) { return func(s *Service) { s.Endpoints = endpoints } }
	affinity := func(endpoints ...Endpoint) func(*Service) {
		return func(s *Service) { s.NodeChooses, s.Endpoints = true, endpoints }
	}
	dualStack := func(s *Service) {
		s.Addresses, s.Endpoints = addresses("10.96.0.1", "fd96::1"), []Endpoint{endpoint(injected, Ready), endpoint("fd00::1", Ready)}
	}
	external := func(s *Service) { s.External = addresses("192.0.2.1") }
	routed := Objects{Traffic: []*traffic.Object{route("shop/r", "shop/web", backend("shop/web", 1))}}
	for name, c := range map[string]struct {
		edit     func(*Service)
		objects  Objects
		at, want string
	}{
		"ready endpoints": {
			edit: with(endpoint(injected, Ready), endpoint(plain, Ready)),
			want: "balanced [10.0.0.2:8080 web@10.0.0.1:8080]",
		},
		"no panic mode": {
			edit: with(endpoint(injected, Ready), endpoint(plain, NotReady), endpoint("10.0.0.8", NotReady), endpoint("10.0.0.9", Terminating)),
			want: "balanced [web@10.0.0.1:8080]",
		},
		"terminating endpoints as the last resort": {
			edit: with(endpoint(injected, Terminating), endpoint(plain, NotReady)),
			want: "balanced [web@10.0.0.1:8080]",
		},
		"an endpoint in two slices": {edit: with(endpoint(injected, NotReady), endpoint(injected, Ready)), want: "balanced [web@10.0.0.1:8080]"},
		"an endpoint without the named port": {
			edit: with(endpoint(injected, Ready), Endpoint{Address: netip.MustParseAddr(plain)}),
			want: "balanced [web@10.0.0.1:8080]",
		},
		"an endpoint whose pod is unknown": {
			edit: with(endpoint(injected, Ready), Endpoint{Address: netip.MustParseAddr("10.0.0.9"), Ports: map[string]uint16{"http": 80}, Pod: "new"}),
			want: "balanced [web@10.0.0.1:8080]",
		},
		"only endpoints that are not ready":       {edit: with(endpoint(injected, NotReady)), want: "direct [shop/web]"},
		"no endpoints":                            {edit: with(), want: "direct [shop/-]"},
		"no endpoints and a route":                {edit: with(), objects: routed, want: "balanced []"},
		"a pod of another namespace":              {edit: with(endpoint(foreign, Ready)), want: "direct [other/api]"},
		"endpoints that only another proxy knows": {edit: affinity(), want: "direct []"},
		"affinity":                         {edit: affinity(endpoint(injected, Ready), endpoint(plain, NotReady)), want: "direct [shop/web]"},
		"affinity while pods are injected": {edit: affinity(endpoint(injected, Ready), endpoint(plain, Ready)), want: "direct []"},
		"affinity on a strict port": {
			edit:    affinity(endpoint(injected, Ready), endpoint(plain, Ready)),
			objects: Objects{MTLS: map[catalog.ServiceName]access.MTLS{named("shop/web"): {}}},
			want:    "direct [shop/web]",
		},
		"affinity and a route": {edit: affinity(endpoint(injected, Ready)), objects: routed, want: "balanced [web@10.0.0.1:8080]"},
		"affinity and a policy": {
			edit:    affinity(endpoint(injected, Ready)),
			objects: Objects{Traffic: []*traffic.Object{inCluster(traffic.TrafficPolicy, "shop/p", timeoutFor("web"))}},
			want:    "balanced [web@10.0.0.1:8080]",
		},
		"the first family":               {edit: dualStack, want: "balanced [web@10.0.0.1:8080]"},
		"the second family":              {edit: dualStack, at: "[fd96::1]:80", want: "direct [shop/web]"},
		"the second family and a route":  {edit: dualStack, objects: routed, at: "[fd96::1]:80", want: "balanced [web@10.0.0.1:8080]"},
		"a port that the Service lacks":  {at: "10.96.0.1:81", want: "direct []"},
		"an external address":            {edit: external, at: "192.0.2.1:80", want: "balanced [web@10.0.0.1:8080]"},
		"another port of that address":   {edit: external, at: "192.0.2.1:22", want: "outside"},
		"an external address of a pod":   {edit: func(s *Service) { s.External = addresses(foreign) }, at: foreign + ":80", want: "direct [other/api]"},
		"a pod, to which no route leads": {objects: routed, at: injected + ":8080", want: "direct [shop/web]"},
		"an excluded port of a pod":      {at: injected + ":9090", want: "direct []"},
		"a pod without a sidecar":        {at: plain + ":8080", want: "direct []"},
		"a node":                         {at: "172.16.0.1:8080", want: "outside"},
		"source ranges": {
			edit:    func(s *Service) { s.External, s.FiltersExternal = addresses("192.0.2.1"), true },
			objects: routed, at: "192.0.2.1:80", want: "direct [shop/web]",
		},
		"a clusterset IP": {edit: func(s *Service) { s.Imports = "checkout" }, want: "federated shop/checkout"},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := newWorld(), aService("shop/web", "10.96.0.1", endpoint(injected, Ready))
			first, onNode := aPod("shop/a", "web", injected, "fd00::1"), aPod("shop/d", "", "172.16.0.1")
			first.Excluded, onNode.HostNetwork = []uint16{9090}, true
			for _, p := range []Pod{first, aPod("shop/b", "", plain), aPod("other/c", "api", foreign), onNode} {
				w.SetPod(p)
			}
			if c.edit != nil {
				c.edit(&s)
			}
			w.SetService(s)
			w.SetObjects(c.objects)
			if c.at == "" {
				c.at = clusterIP
			}
			expect(t, w.call(c.at, "shop"), c.want)
		})
	}
}

func TestAnExcludedPortLeavesTheOtherPortsEncrypted(t *testing.T) {
	w, p, s := newWorld(), aPod("shop/a", "web", "10.0.0.1"), aService("shop/web", "10.96.0.1", endpoint("10.0.0.1", Ready))
	p.Excluded, s.Ports, s.Endpoints[0].Ports["metrics"] = []uint16{9090}, append(s.Ports, Port{Name: "metrics", Number: 90}), 9090
	w.SetPod(p)
	w.SetService(s)
	expect(t, w.call("10.96.0.1:80", "shop"), "balanced [web@10.0.0.1:8080]")
	expect(t, w.call("10.96.0.1:90", "shop"), "balanced [10.0.0.1:9090]")

	other := endpoint("10.0.0.3", Ready)
	other.Ports["metrics"], s.Endpoints = 9090, append(s.Endpoints, other)
	w.SetService(s)
	// Two of the Service's backends have the port now, which must not change the weights of a split.
	w.SetService(aService("shop/v2", "10.96.0.2", endpoint("10.0.0.2", Ready)))
	w.SetObjects(Objects{Traffic: []*traffic.Object{route("shop/r", "shop/web", backend("shop/web", 70), backend("shop/v2", 30))}})
	expect(t, w.call("10.96.0.1:80", "shop"), "balanced [10.0.0.2:8080 10.0.0.3:8080 web@10.0.0.1:8080]")
	var shares []uint32
	in := locality.Input{Service: w.Service(s.Name, "").Offering(s.Ports[0].inCatalog(), nil, ""), Conditions: w.Conditions(), Port: 80}
	for _, version := range locality.Resolve(in).Versions {
		shares = append(shares, version.Share)
	}
	expect(t, shares, "[700000 300000]")
}

func TestAnAddressBelongsToItsNewestPod(t *testing.T) {
	w, old, next := newWorld(), aPod("shop/old", "old", "10.0.0.1"), aPod("other/new", "new", "10.0.0.1")
	next.Created = old.Created.Add(time.Second)
	w.SetPod(next)
	w.SetPod(old)
	expect(t, w.call("10.0.0.1:80", "shop"), "direct [other/new]")
	w.DeletePod(old.PodName)
	expect(t, w.call("10.0.0.1:80", "shop"), "direct [other/new]")

	old.Addresses = nil // it was created first, and has waited for a node
	next.Terminating = true
	w.SetPod(next)
	expect(t, w.call("10.0.0.1:80", "shop"), "direct [other/new]")
	old.Addresses = next.Addresses
	w.SetPod(old)
	expect(t, w.call("10.0.0.1:80", "shop"), "direct [shop/old]")
}

func TestThePodsOfOtherClustersAreKnownByTheirHeadlessServices(t *testing.T) {
	w := newWorld()
	w.federate(
		exported("west-2", "shop/db", true, federatedEndpoint("10.2.0.1", "db"), federatedEndpoint("10.2.0.2", "")),
		exported("west-2", "other/copy", true, federatedEndpoint("10.2.0.1", "")),
	)
	expect(t, w.call("10.2.0.1:5432", "shop"), "direct [shop/db]")
	expect(t, w.call("10.2.0.2:5432", "shop"), "direct []")
	expect(t, w.Ranges(), "[10.2.0.0/24]")
	w.federate()
	expect(t, w.call("10.2.0.1:5432", "shop"), "outside")
}

func TestAClustersetIPWithAffinityIsLeftToKubeProxy(t *testing.T) {
	w, s := newWorld(), aService("shop/derived", "10.96.0.1")
	s.Imports, s.NodeChooses = "web", true
	w.SetService(s)
	web := exported("west-2", "shop/web", false, federatedEndpoint("10.2.0.1", "web"))
	w.federate(web)
	expect(t, w.call("10.96.0.1:80", "shop"), "direct [shop/web]")
	w.federate(web, byAdmin("trafficpolicy", "shop/p", timeoutFor("web")))
	expect(t, w.call("10.96.0.1:80", "shop"), "federated shop/web")
}

func TestRangesStayFewAndStable(t *testing.T) {
	w := newWorld()
	s := aService("shop/web", "10.96.0.1")
	s.External = addresses("192.0.2.1")
	w.SetService(s)
	w.SetPod(aPod("shop/a", "web", "10.0.0.1", "fd00:0:0:1::1"))
	expect(t, w.Ranges(), "[10.0.0.0/24 10.96.0.0/16 192.0.2.1/32 fd00:0:0:1::/80]")
	w.SetServiceRanges([]netip.Prefix{netip.MustParsePrefix("10.96.0.0/20")})
	nodes := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.3.7.0/24")}, {Prefix: netip.MustParsePrefix("172.16.0.1/32")}}
	w.federate(catalog.Record{Cluster: &catalog.Cluster{Name: "west-3", Prefixes: nodes}})
	expect(t, w.Ranges(), "[10.0.0.0/24 10.3.7.0/24 10.96.0.0/20 192.0.2.1/32 fd00:0:0:1::/80]")

	w.Take()
	w.SetPod(aPod("shop/b", "web", "10.0.0.200"))
	w.SetPod(aPod("shop/c", "web", "10.3.7.9"))
	expect(t, w.Take().All, "false")
	for i := range 2 * sidecar.MaxRanges {
		s.External = append(s.External, netip.AddrFrom4([4]byte{198, 51, byte(i / 64), byte(i)}))
	}
	w.SetService(s)
	expect(t, w.Ranges()[:5], "[10.0.0.0/24 10.3.7.0/24 10.96.0.0/20 192.0.2.0/28 198.51.0.0/28]")
	expect(t, len(w.Ranges()), "21")
}

func TestNearbyBeginsWithTheAPIServer(t *testing.T) {
	w := newWorld()
	for i, name := range []string{"shop/b", "shop/a", "other/a", "default/kubernetes", "default/a"} {
		w.SetService(aService(name, fmt.Sprint("10.96.0.", i)))
	}
	expect(t, w.Nearby("shop", 9), "[10.96.0.3:80 10.96.0.1:80 10.96.0.0:80]")
	expect(t, w.Nearby("default", 9), "[10.96.0.3:80 10.96.0.4:80]")
	expect(t, w.Nearby("shop", 1), "[10.96.0.3:80]")
}
