package dns

import (
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

const (
	webName    = "web.shop.svc.clusterset.local."
	webActive  = "web.shop.svc.active.clusterset.local."
	portPrefix = "_http._tcp."
)

var web = catalog.ServiceName{Namespace: "shop", Name: "web"}

// endpointsIn returns n endpoints in 10.NETWORK.0.0/16. All addresses have the same
// length as text, so that every SRV record has the same size.
func endpointsIn(network, n int, zone string) (out []catalog.Endpoint) {
	for i := range n {
		out = append(out, ep(fmt.Sprintf("10.%d.%d.%d", network, 100+i/100, 100+i%100), zone))
	}
	return out
}

// transport is how a query is sent.
type transport struct {
	name string
	tcp  bool
	size uint16 // the EDNS buffer size; 0 for no EDNS
	do   bool
}

var (
	plainUDP    = transport{name: "UDP"}
	ednsUDP     = transport{name: "UDP with EDNS", size: 8192}
	plainTCP    = transport{name: "TCP", tcp: true}
	resolverTCP = transport{name: "TCP with the DO bit", tcp: true, size: 1232, do: true}
)

// ask sends a query from a client in us-west/a.
func (tr transport) ask(t *testing.T, s *Server, name string, qtype uint16) *mdns.Msg {
	t.Helper()
	m := new(mdns.Msg).SetQuestion(name, qtype)
	if tr.size > 0 {
		m.SetEdns0(tr.size, tr.do)
	}
	packet, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return unpack(t, askRaw(s, packet, westClient, tr.tcp))
}

// members returns the SRV targets or the addresses of an answer.
func members(r *mdns.Msg) (out []string) {
	for _, rr := range r.Answer {
		out = append(out, mdns.Field(rr, mdns.NumField(rr)))
	}
	return out
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// webServer returns a server in whose catalog shop/web has these endpoints in us-west.
func webServer(t *testing.T, endpoints []catalog.Endpoint) *Server {
	return webServerWith(t, webOptions{seed: 1}, endpoints)
}

type webOptions struct {
	headless bool
	seed     uint64 // seeds the server's random choices
}

func webServerWith(t *testing.T, options webOptions, endpoints []catalog.Endpoint) *Server {
	f := newFixture(t)
	export := set("us-west-1", web, endpoints...)
	export.Set.Headless = options.headless
	f.upsert("us-west", export)
	return f.server(func(c *Config) { c.Rand = mathrand.NewPCG(options.seed, options.seed) })
}

// SRV answers, names below active.ZONE and headless services list every endpoint, up to the limit of the transport. want is the
// number of records.
func TestListingIsCompleteIfItFits(t *testing.T) {
	for _, c := range []struct {
		endpoints int
		headless  bool
		name      string
		qtype     uint16
		via       transport
		want      int
		truncated bool
	}{
		{endpoints: 12, name: portPrefix + webName, qtype: mdns.TypeSRV, via: plainTCP, want: 12},
		{endpoints: 12, name: portPrefix + webName, qtype: mdns.TypeSRV, via: ednsUDP, want: 12},
		{endpoints: 12, name: portPrefix + webName, qtype: mdns.TypeSRV, via: plainUDP, want: 7, truncated: true}, // 512 bytes
		{endpoints: 12, name: webName, qtype: mdns.TypeSRV, via: plainTCP, want: 12 * len(ports)},
		{
			endpoints: 12,
			name:      portPrefix + "web.shop.svc.us-west.region.clusterset.local.",
			qtype:     mdns.TypeSRV,
			via:       plainTCP,
			want:      12,
		},
		{endpoints: 12, name: webActive, qtype: mdns.TypeA, via: plainUDP, want: 12},
		{endpoints: 600, name: portPrefix + webName, qtype: mdns.TypeSRV, via: plainTCP, want: 600},
		{endpoints: 600, name: portPrefix + webActive, qtype: mdns.TypeSRV, via: plainTCP, want: 600},
		{endpoints: 600, name: webActive, qtype: mdns.TypeA, via: plainTCP, want: 600},
		{
			endpoints: 600,
			headless:  true,
			name:      portPrefix + webName,
			qtype:     mdns.TypeSRV,
			via:       plainTCP,
			want:      600,
		},
		{endpoints: 600, headless: true, name: webName, qtype: mdns.TypeA, via: plainTCP, want: 600},
		// Recursive resolvers set the DO bit, and BIND refuses more than 100 records.
		{endpoints: 600, name: portPrefix + webName, qtype: mdns.TypeSRV, via: resolverTCP, want: 100},
		{endpoints: 600, name: webActive, qtype: mdns.TypeA, via: resolverTCP, want: 100},
		{endpoints: 600, headless: true, name: webName, qtype: mdns.TypeA, via: resolverTCP, want: 100},
		// There is no larger transport than TCP, so a full message is not marked truncated.
		{endpoints: 1500, name: portPrefix + webName, qtype: mdns.TypeSRV, via: plainTCP, want: 1000}, // maxRecords
		{
			endpoints: 1500,
			headless:  true,
			name:      portPrefix + webName,
			qtype:     mdns.TypeSRV,
			via:       plainTCP,
			want:      909, // headless targets include the cluster, so fewer fit into 65,535 bytes
		},
	} {
		r := c.via.ask(t, webServerWith(t, webOptions{headless: c.headless, seed: 1}, endpointsIn(1, c.endpoints, "a")), c.name, c.qtype)
		if len(r.Answer) != c.want || r.Truncated != c.truncated {
			t.Errorf("%+v: found %d records, truncated %v", c, len(r.Answer), r.Truncated)
		}
	}
}

// forEachSubset runs a test for each way to get a part of 150 endpoints in two zones.
func forEachSubset(t *testing.T, test func(t *testing.T, endpoints []catalog.Endpoint, ask func(*Server) *mdns.Msg)) {
	endpoints := slices.Concat(endpointsIn(1, 110, "b"), endpointsIn(4, 40, "c"))
	for name, qtype := range map[string]uint16{
		portPrefix + webName:   mdns.TypeSRV,
		portPrefix + webActive: mdns.TypeSRV,
		webActive:              mdns.TypeA,
	} {
		for _, via := range []transport{plainUDP, ednsUDP, resolverTCP} {
			t.Run(name+" over "+via.name, func(t *testing.T) {
				test(t, endpoints, func(s *Server) *mdns.Msg { return via.ask(t, s, name, qtype) })
			})
		}
	}
}

// Load balancers treat an answer as the membership of a service. If not all endpoints fit, the subset must not depend on the
// time, the random seed or the order of the endpoints.
func TestSubsetIsTheSameOverTimeAndOnEveryReplica(t *testing.T) {
	forEachSubset(t, func(t *testing.T, endpoints []catalog.Endpoint, ask func(*Server) *mdns.Msg) {
		s := webServer(t, endpoints)
		first := formatRecords(ask(s).Answer)
		if len(first) == 0 || len(first) == len(endpoints) {
			t.Fatalf("expected a subset, found %d records", len(first))
		}
		for range 5 {
			// The server repeats its random choice of endpoints for a client during one period. Start the next period.
			s.nextDrawPeriod()
			checkRecords(t, "later answer", ask(s).Answer, first)
		}
		reversed := slices.Clone(endpoints)
		slices.Reverse(reversed)
		checkRecords(t, "another replica's answer", ask(webServerWith(t, webOptions{seed: 2}, reversed)).Answer, first)
	})
}

// Removing an endpoint either leaves the subset as it is, or replaces exactly that endpoint with another.
func TestSubsetChangesByAtMostOneEndpoint(t *testing.T) {
	forEachSubset(t, func(t *testing.T, endpoints []catalog.Endpoint, ask func(*Server) *mdns.Msg) {
		all := members(ask(webServer(t, endpoints)))
		if len(all) == 0 {
			t.Fatal("the answer is empty")
		}
		for i := 0; i < len(endpoints); i += 7 { // a sample, because each removal needs a new server
			fewer := members(ask(webServer(t, slices.Delete(slices.Clone(endpoints), i, i+1))))
			gone, added := without(all, fewer), without(fewer, all)
			address := endpoints[i].Address

			// A member of an answer is an address, or the target name of an SRV record.
			lostAnother := len(gone) == 1 && gone[0] != address.String() && gone[0] != addressLabel(address)+"."+webName
			if len(added) != len(gone) || len(gone) > 1 || lostAnother {
				t.Fatalf("without %s the answer lost %v and gained %v, want at most that endpoint replaced", address, gone, added)
			}
		}
	})
}

// A name below active.ZONE lists the endpoints that should get the client's traffic now, even if the service has a clusterset IP.
// The client is in us-west/a. SRV weights are multiples of 256, because HAProxy divides them by that. Equal endpoints all get the
// largest one, 255 * 256 = 65280.
func TestActiveNameListsOnlyEndpointsThatGetTraffic(t *testing.T) {
	f := newFixture(t)
	s := f.server(inCluster(newVIPs(map[catalog.ServiceName]string{checkoutService: "10.96.0.7"})))
	// The endpoints in us-west/a are 10.1.0.1, 10.1.0.2 and fd01::1. asia-east (10.3.0.0/16) has only 10.3.0.1.
	const name, pinned = "checkout.shop.svc.active.clusterset.local.", "checkout.shop.svc.asia-east.region.active.clusterset.local."
	const q = portPrefix + name
	for _, c := range []Case{
		{Name: "SRV", Qname: q, Qtype: mdns.TypeSRV,
			Answer: []string{
				q + " SRV 0 65280 80 10-1-0-1." + svc,
				q + " SRV 0 65280 80 10-1-0-2." + svc,
				q + " SRV 0 65280 80 fd01--1." + svc,
			},
			Extra: []string{"10-1-0-1." + svc + " A 10.1.0.1", "10-1-0-2." + svc + " A 10.1.0.2", "fd01--1." + svc + " AAAA fd01::1"}},
		{Name: "A", Qname: name, Qtype: mdns.TypeA, Answer: []string{name + " A 10.1.0.1", name + " A 10.1.0.2"}},
		{Name: "AAAA", Qname: name, Qtype: mdns.TypeAAAA, Answer: []string{name + " AAAA fd01::1"}},
		{Name: "a client of another region", Qname: name, Qtype: mdns.TypeA, Client: "10.3.0.9", Answer: []string{name + " A 10.3.0.1"}},
		{Name: "pinned to a region", Qname: pinned, Qtype: mdns.TypeA, Answer: []string{pinned + " A 10.3.0.1"}},
		{Name: "a port has no address", Qname: q, Qtype: mdns.TypeA, Ns: []string{soa}},
		{Name: "active.ZONE exists without records", Qname: "active.clusterset.local.", Qtype: mdns.TypeA, Ns: []string{soa}},
		{
			Name:  "endpoints do not exist below active",
			Qname: "10-1-0-1." + name,
			Qtype: mdns.TypeA,
			Rcode: mdns.RcodeNameError,
			Ns:    []string{soa},
		},
		{
			Name:  "fixed names do not exist below active",
			Qname: "dns-version.active.clusterset.local.",
			Qtype: mdns.TypeTXT,
			Rcode: mdns.RcodeNameError,
			Ns:    []string{soa},
		},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
	apply := f.follow(s)
	f.evacuateUSWest()
	apply(0) // passes the evacuation to the server, without advancing the time
	if got := members(plainTCP.ask(t, s, q, mdns.TypeSRV)); !slices.Equal(got, []string{"10-3-0-1." + svc}) {
		t.Errorf("after an evacuation: expected the next region alone, found %v", got)
	}
}

// The SRV weights of a region add up to its share in the policy, however many endpoints it has and however many fit into the
// answer. The test reads the active name as HAProxy does, which divides weights by 256 and rounds up, and the plain name as RFC
// 2782 says.
func TestWeightsKeepTheSharesOfRegions(t *testing.T) {
	for _, c := range []struct{ westEndpoints, centralEndpoints, westPercent int }{
		{westEndpoints: 3, centralEndpoints: 3, westPercent: 90},
		{westEndpoints: 12, centralEndpoints: 12, westPercent: 99},
		{westEndpoints: 2, centralEndpoints: 200, westPercent: 99},
		{westEndpoints: 200, centralEndpoints: 1, westPercent: 50},
		{westEndpoints: 40, centralEndpoints: 7, westPercent: 25},
	} {
		f := newFixture(t)
		f.upsert("us-west", set("us-west-1", web, endpointsIn(1, c.westEndpoints, "a")...),
			object(catalog.KindPolicy, "shop/web", fmt.Sprintf(`{"weights":{"us-west":%d,"eu-central":%d}}`, c.westPercent, 100-c.westPercent)))
		f.upsert("eu-central", set("eu-central-1", web, endpointsIn(2, c.centralEndpoints, "a")...))
		s := f.server()
		for name, divisor := range map[string]float64{webActive: 256, webName: 1} {
			for _, via := range []transport{plainUDP, ednsUDP, plainTCP, resolverTCP} {
				var west, all float64
				for _, rr := range via.ask(t, s, portPrefix+name, mdns.TypeSRV).Answer {
					weight := math.Ceil(float64(rr.(*mdns.SRV).Weight) / divisor)
					all += weight
					if strings.HasPrefix(rr.(*mdns.SRV).Target, "10-1-") {
						west += weight
					}
				}
				// Weights are integers, so the share may be off by about a point. The negation also catches the NaN of an empty
				// answer.
				if got := 100 * west / all; !(math.Abs(got-float64(c.westPercent)) < 1.1) {
					t.Errorf("%+v, %s over %s: us-west gets %.1f%%", c, name, via.name, got)
				}
			}
		}
	}
}

// 50 SRV records do not fit into a UDP answer, so each answer computes new weights for those that do. That must not allocate.
func TestSubsetIsAnsweredWithoutAllocating(t *testing.T) {
	const network, count, zone = 1, 50, "a"
	s := webServer(t, endpointsIn(network, count, zone))
	w, out := s.newWorker(&stats{}), make([]byte, 0, maxUDP)
	for _, name := range []string{webName, webActive} {
		packet, _ := new(mdns.Msg).SetQuestion(portPrefix+name, mdns.TypeSRV).Pack()
		from := peer{from: netip.MustParseAddr(westClient)}
		if n := testing.AllocsPerRun(100, func() { out = w.answer(packet, from, out[:0]) }); n > 0 {
			t.Errorf("%s: %v allocations, want none", name, n)
		}
	}
}
