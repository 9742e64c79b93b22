package publicdns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

func newInputs() *inputs {
	return &inputs{
		zone:      "app.example.com",
		region:    "west",
		cluster:   "west",
		envoys:    map[traffic.Name]map[Envoy]envoyState{},
		accounted: map[string]bool{},
	}
}

// addGateway adds a Gateway with routes for hosts, and one Envoy for each health, at 192.0.2.N.
func (in *inputs) addGateway(namespace string, hosts []string, healthy ...bool) *ingress.Gateway {
	listener := &ingress.Listener{Hostname: "*.app.example.com"}
	for _, host := range hosts {
		rule := &ingress.Rule{Origin: traffic.Origin{Namespace: namespace}}
		listener.Hosts = append(listener.Hosts, &ingress.Host{Name: host, Rules: []*ingress.Rule{rule}})
	}
	g := &ingress.Gateway{Name: traffic.Name{Namespace: namespace, Name: "web"}, Ports: []*ingress.Port{{Listeners: []*ingress.Listener{listener}}}}
	in.envoys[g.Name] = map[Envoy]envoyState{}
	for i, h := range healthy {
		address := netip.AddrFrom4([4]byte{192, 0, 2, byte(10*len(in.gateways) + i + 1)})
		in.envoys[g.Name][Envoy{Gateway: g.Name, Address: address}] = envoyState{healthy: h}
	}
	in.gateways = append(in.gateways, g)
	return g
}

func published(cluster string, age time.Duration, id string, health catalog.Health) catalog.Backend {
	_, address, _ := strings.Cut(id, "/")
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster}, CreatedAt: time.Unix(1e9, 0).Add(-age),
		Endpoints: []catalog.Endpoint{{ID: id, Address: netip.MustParseAddr(address), Weight: 1}},
	}
	return catalog.Backend{Set: set, Health: []catalog.Health{health}}
}

func TestWhatAClusterPublishes(t *testing.T) {
	www := []string{"www.app.example.com"}
	own := published("west", time.Minute, "shop/192.0.2.99", catalog.Healthy)
	for name, c := range map[string]struct {
		arrange   func(*inputs)
		published []catalog.Backend
		want      []string
	}{
		"machines": {
			arrange: func(in *inputs) { in.addGateway("shop", www, true, false) },
			want:    []string{"www shop/192.0.2.1 healthy", "www shop/192.0.2.2 unhealthy"},
		},
		"a route without a host name, and names outside the zone": {
			arrange: func(in *inputs) { in.addGateway("shop", []string{"", "example.com", "*.example.com"}, true) },
			want:    []string{"any-host shop/192.0.2.1 healthy"},
		},
		"a listener without routes": {arrange: func(in *inputs) { in.addGateway("shop", nil, true) }},
		"a TLSRoute": {
			arrange: func(in *inputs) {
				in.addGateway("shop", nil, true).Ports[0].Listeners[0].Streams = []*ingress.Stream{{Hostname: "db.app.example.com"}}
			},
			want: []string{"db shop/192.0.2.1 healthy"},
		},
		"load balancers with one ready Envoy": {
			arrange: func(in *inputs) {
				in.addGateway("shop", www, false, true).Addresses = []string{"203.0.113.1", "lb.example.net"}
				in.balancers = map[string][]netip.Addr{"lb.example.net": {netip.MustParseAddr("::ffff:203.0.113.2")}}
			},
			want: []string{"www shop/203.0.113.1 healthy", "www shop/203.0.113.2 healthy"},
		},
		"a load balancer without one": {
			arrange: func(in *inputs) { in.addGateway("shop", www, false).Addresses = []string{"203.0.113.1"} },
			want:    []string{"www shop/203.0.113.1 unhealthy"},
		},
		"pods without a load balancer": {arrange: func(in *inputs) { in.addGateway("shop", www, true).Cluster = "west" }},
		"a region without Envoys":      {arrange: func(in *inputs) { in.addGateway("shop", www).Addresses = []string{"203.0.113.1"} }},
		"a reserved name": {
			arrange: func(in *inputs) { in.addGateway("shop", []string{"zone-apex.app.example.com"}, true) },
			want:    []string{"shop/web: its service would be named zone-apex, which stands for another host name"},
		},
		"a second namespace in the cluster": {
			arrange: func(in *inputs) {
				in.addGateway("intruder", www, true)
				in.addGateway("shop", www, true)
			},
			published: []catalog.Backend{own},
			want:      []string{"www shop/192.0.2.11 healthy", "intruder/web: a Gateway in namespace shop already has it"},
		},
		"the namespace has given the name up": {
			arrange:   func(in *inputs) { in.addGateway("next", www, true) },
			published: []catalog.Backend{own},
			want:      []string{"www next/192.0.2.1 healthy"},
		},
		"another cluster was first, with another namespace": {
			arrange:   func(in *inputs) { in.addGateway("shop", www, true) },
			published: []catalog.Backend{own, published("east", time.Hour, "bank/192.0.2.98", catalog.Unhealthy)},
			want:      []string{"shop/web: a Gateway in namespace bank already has it"},
		},
		"Envoys have yet to connect again": {
			arrange: func(in *inputs) {
				in.addGateway("shop", www, true)
				in.starting = true
			},
			published: []catalog.Backend{own},
			want:      []string{"www shop/192.0.2.1 healthy", "www shop/192.0.2.99 healthy"},
		},
		"the last address stays": {
			arrange:   func(in *inputs) { in.addGateway("shop", www) },
			published: []catalog.Backend{own},
			want:      []string{"www shop/192.0.2.99 unhealthy"},
		},
		"unless another cluster serves": {
			arrange:   func(in *inputs) { in.addGateway("shop", www) },
			published: []catalog.Backend{own, published("east", time.Hour, "shop/192.0.2.98", catalog.Healthy)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInputs()
			in.published = func(catalog.ServiceName) []catalog.Backend { return c.published }
			c.arrange(in)
			sets, refusals := in.plan()
			var got []string
			for _, set := range sets {
				for _, e := range set.Endpoints {
					got = append(got, fmt.Sprint(set.Service.Name, " ", e.ID, " ", e.Health))
				}
			}
			for _, r := range refusals {
				got = append(got, r.Gateway.String()+": "+r.Reason)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestANamespacePastItsLimitLosesOnlyItsOwnNewHostNames(t *testing.T) {
	in := newInputs()
	in.published = func(name catalog.ServiceName) []catalog.Backend {
		if name.Name != "old" {
			return nil
		}
		return []catalog.Backend{published("west", time.Minute, "greedy/192.0.2.1", catalog.Healthy)}
	}
	hosts := []string{"old.app.example.com", "outside.example.com"}
	for i := range maxNamespaceHosts {
		hosts = append(hosts, fmt.Sprintf("new-%04d.app.example.com", i))
	}
	in.addGateway("greedy", hosts, true)
	in.addGateway("shop", []string{"www.app.example.com"}, true)
	sets, refusals := in.plan()
	if len(refusals) != 1 || refusals[0].Host != hosts[len(hosts)-1] {
		t.Errorf("expected the last new name to be refused, found %v", refusals)
	}
	for _, name := range []string{"old", "www"} {
		if !slices.ContainsFunc(sets, func(s *catalog.EndpointSet) bool { return s.Service.Name == name }) {
			t.Errorf("%s is not published", name)
		}
	}
}
