package dns

import (
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

var webV2 = catalog.ServiceName{Namespace: "shop", Name: "web-v2"}

// webSet exports port 80 of a service, whose endpoints in zone a listen on another number.
func webSet(cluster string, name catalog.ServiceName, listensOn uint16, addresses ...string) catalog.Record {
	r := set(cluster, name)
	r.Set.Ports = ports[:1]
	for _, a := range addresses {
		e := ep(a, "a")
		e.Ports = map[string]uint16{"http": listensOn}
		r.Set.Endpoints = append(r.Set.Endpoints, e)
	}
	return r
}

func jsonObject(kind catalog.ObjectKind, name string, spec any) catalog.Record {
	data, _ := json.Marshal(spec)
	return object(kind, name, string(data))
}

func webPolicy(settings traffic.Settings) catalog.Record {
	return jsonObject("trafficpolicy", "shop/web", traffic.Policy{
		TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "web"}},
		Settings:   settings,
	})
}

// splitFixture sends 20 % of the traffic of shop/web to a canary, which has most of the endpoints.
func splitFixture(t *testing.T, canaryPort uint16) *fixture {
	f := newFixture(t)
	f.upsert("us-west", webSet("us-west-1", web, 8080, "10.1.5.1", "10.1.5.2"),
		webSet("us-west-1", webV2, canaryPort, "10.1.6.1", "10.1.6.2", "10.1.6.3"),
		jsonObject("httproute", "shop/web", traffic.Route{
			Parents: []traffic.Parent{{Service: traffic.Name(web), Port: 80}},
			Rules: []traffic.RouteRule{{Action: traffic.Action{Backends: []traffic.Backend{
				{Service: traffic.Name(web), Port: 80, Weight: 80}, {Service: traffic.Name(webV2), Port: 80, Weight: 20},
			}}}},
		}))
	return f
}

func addressesIn(m *mdns.Msg) (addresses []string) {
	for _, rr := range m.Answer {
		addresses = append(addresses, rr.(*mdns.A).A.String())
	}
	slices.Sort(addresses)
	return addresses
}

// A route sends 20% of the traffic to a canary (10.1.6.x) that listens on the same port, 8080. Over many client subnets, the
// canary must have 20% of the addresses in A answers.
func TestAddressRecordsFollowASplit(t *testing.T) {
	s := splitFixture(t, 8080).run(func(c *Config) { c.TrustedECS = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
	conn, err := net.Dial("tcp", s.Addr()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client := mdns.Client{Net: "tcp", Timeout: time.Minute}
	// Clients in 10.1.0.0/16 are known. Those in 10.9.0.0/16 are treated as shared resolvers.
	for _, network := range []string{"10.1", "10.9"} {
		const clients = 1000
		canary := 0.0
		for i := range clients {
			m := new(mdns.Msg).SetQuestion(webName, mdns.TypeA)
			edns(usualUDPSize, subnetOf(fmt.Sprintf("%s.%d.%d/32", network, i/250, i%250)))(m)
			r, _, err := client.ExchangeWithConn(m, &mdns.Conn{Conn: conn})
			if err != nil || len(r.Answer) == 0 {
				t.Fatalf("got %v, %v", r, err)
			}
			canary += float64(strings.Count(strings.Join(addressesIn(r), " "), "10.1.6.")) / float64(len(r.Answer))
		}
		if share := canary / clients; math.Abs(share-0.2) > 0.08 {
			t.Errorf("the canary has %.3f of the addresses for %s.0.0/16, want 0.2", share, network)
		}
	}
}

// The service listens on port 8080, and a canary with 20% of its traffic on 9090. An A record cannot tell the client which port
// to use, so only SRV answers include the canary.
func TestSplitToAnotherPortAppliesOnlyToSRV(t *testing.T) {
	s := splitFixture(t, 9090).server()
	// Every client gets only the two endpoints of the service itself, the route's parent.
	for i := range 100 {
		r := ask(t, s, new(mdns.Msg).SetQuestion(webName, mdns.TypeA), fmt.Sprint("10.1.9.", i))
		if got := addressesIn(r); !slices.Equal(got, []string{"10.1.5.1", "10.1.5.2"}) {
			t.Fatalf("got %v, want the parent's addresses", got)
		}
	}
	// SRV records exist for the port, for the service, and for its active name, which lists all endpoints that should get traffic now.
	for _, name := range []string{"_http._tcp." + webName, webName, "_http._tcp.web.shop.svc.active.clusterset.local."} {
		weights := map[uint16]float64{}
		for _, rr := range ask(t, s, new(mdns.Msg).SetQuestion(name, mdns.TypeSRV).SetEdns0(usualUDPSize, false), "10.1.0.99").Answer {
			srv := rr.(*mdns.SRV)
			weights[srv.Port] += float64(srv.Weight)
			if target := ask(t, s, new(mdns.Msg).SetQuestion(srv.Target, mdns.TypeA), "10.1.0.99"); len(target.Answer) != 1 || srv.Priority != 0 {
				t.Errorf("%v: want priority 0 and a target with an address, got %v", srv, target)
			}
		}
		if share := weights[9090] / (weights[8080] + weights[9090]); !(math.Abs(share-0.2) < 0.01) {
			t.Errorf("%s: got the weights %v by port, want 20 %% for port 9090", name, weights)
		}
	}
}

// Two clusters in one zone have an endpoint each. With PreferLocalCluster, a client in either cluster gets only that cluster's
// endpoint.
func TestAnswersPreferTheClusterOfTheClient(t *testing.T) {
	f := newFixture(t)
	f.upsert("us-west", f.cluster("us-west-3", "10.4.0.0/16", "a"), webSet("us-west-1", web, 80, "10.1.5.1"),
		webSet("us-west-3", web, 80, "10.4.5.1"),
		webPolicy(traffic.Settings{LoadBalancer: &traffic.LoadBalancer{PreferLocalCluster: true}}))
	s := f.server(func(c *Config) { c.LocalCluster = "us-west-3" })
	for client, want := range map[string]string{
		westClient:   "10.1.5.1",          // in us-west-1
		"10.4.0.9":   "10.4.5.1",          // in us-west-3
		"172.16.0.9": "10.4.5.1",          // in no known network, so in LocalCluster
		"10.2.0.9":   "10.1.5.1 10.4.5.1", // in another region
	} {
		if got := strings.Join(addressesIn(ask(t, s, new(mdns.Msg).SetQuestion(webName, mdns.TypeA), client)), " "); got != want {
			t.Errorf("client %s got %s, want %s", client, got, want)
		}
	}
}

// Failover on errors has opened a circuit breaker for us-west for one minute. A client there gets eu-central (10.2.5.1), and its
// own region again after the breaker has expired and traffic has ramped up.
func TestAnswersFollowABreakerUntilItExpires(t *testing.T) {
	f := newFixture(t)
	f.upsert("eu-central", webSet("eu-central-1", web, 80, "10.2.5.1"))
	f.upsert("us-west", webSet("us-west-1", web, 80, "10.1.5.1"), webPolicy(traffic.Settings{ErrorFailover: &traffic.ErrorFailover{}}),
		jsonObject(catalog.KindBreaker, catalog.BreakerKey("us-west", web).Name, catalog.BreakerDecision{
			DecidedAt: epoch, Duration: catalog.Duration(time.Minute),
			Breakers: []catalog.Breaker{{Locality: catalog.Locality{Region: "us-west"}, State: catalog.BreakerOpen}},
		}))
	s := f.server()
	expect := func(want string) {
		t.Helper()
		if got := addressesIn(ask(t, s, new(mdns.Msg).SetQuestion(webName, mdns.TypeA), "10.1.0.99")); !slices.Equal(got, []string{want}) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	expect("10.2.5.1")
	w := f.cat.Watch()
	defer w.Close()
	w.Take()
	f.cat.Advance(epoch.Add(time.Minute))
	s.apply(w.Take(), epoch.Add(time.Minute))
	s.stepRamps(epoch.Add(2 * time.Minute))
	expect("10.1.5.1")
}
