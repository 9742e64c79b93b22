package dns

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
)

// vips are the clusterset IPs of a test's cluster.
type vips struct {
	mu      sync.Mutex
	ips     map[catalog.ServiceName][]netip.Addr
	changed chan struct{}
	pending []catalog.ServiceName
}

func newVIPs(all map[catalog.ServiceName]string) *vips {
	v := &vips{ips: map[catalog.ServiceName][]netip.Addr{}, changed: make(chan struct{}, 1)}
	for name, ips := range all {
		v.set(name, ips)
	}
	return v
}

func (v *vips) set(name catalog.ServiceName, ips string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.ips, name)
	for _, ip := range strings.Fields(ips) {
		v.ips[name] = append(v.ips[name], netip.MustParseAddr(ip))
	}
	v.pending = append(v.pending, name)
	select {
	case v.changed <- struct{}{}:
	default:
	}
}

func (v *vips) Lookup(name catalog.ServiceName) []netip.Addr {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.ips[name]
}

func (v *vips) Changed() <-chan struct{} { return v.changed }

func (v *vips) Take() []catalog.ServiceName {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := v.pending
	v.pending = nil
	return out
}

func inCluster(v *vips) func(*Config) {
	return func(c *Config) { c.Cluster, c.VIPs = "us-west-1", v }
}

// A client whose longest prefix match belongs to the server's cluster, us-west-1, gets the service's clusterset IP. Other clients
// get endpoints. The default client is in that cluster, and 192.0.2.1 is trusted to pass a client subnet.
func TestClientsInTheClusterGetItsClustersetIPs(t *testing.T) {
	// In the fixture, svc has 10.1.0.1 and 10.1.0.2 in us-west/a (the server's locality, which unknown clients get), fd01::2 in
	// us-west/b, and 10.3.0.1 in asia-east. fd01::/32 is the network of a second cluster, in us-west/b. db is headless.
	f := newFixture(t)
	// The server's cluster announces the default client's network, that of the shared resolver, a node's address, and 10.0.0.0/8.
	f.upsert("us-west", catalog.Record{Cluster: &catalog.Cluster{Name: "us-west-1", Prefixes: []catalog.ClientPrefix{
		{Prefix: netip.MustParsePrefix("10.1.0.0/16"), Zone: "a"}, {Prefix: netip.MustParsePrefix("10.2.0.0/16"), Zone: "b"},
		{Prefix: netip.MustParsePrefix("172.18.0.5/32")}, {Prefix: netip.MustParsePrefix("10.0.0.0/8")},
	}}})
	// Another cluster announces a narrower part of 10.0.0.0/8, and also 10.1.0.0/16, which both clusters now claim.
	f.upsert("asia-east", catalog.Record{Cluster: &catalog.Cluster{
		Name:     "asia-east-1",
		Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.3.0.0/16")}, {Prefix: netip.MustParsePrefix("10.1.0.0/16")}},
	}})
	v := newVIPs(map[catalog.ServiceName]string{checkoutService: "10.96.0.7", dbService: "10.96.0.8"})
	s := f.server(inCluster(v))
	vip := []string{svc + " A 10.96.0.7"}
	const srv, pinned = "_http._tcp." + svc, "checkout.shop.svc.asia-east.region.clusterset.local."
	one := []string{srv + " SRV 0 10000 80 " + svc}
	for _, c := range []Case{
		{Name: "MCS 2.3.1 a pod gets the clusterset IP", Qname: svc, Qtype: mdns.TypeA, Answer: vip},
		{Name: "a node gets it", Qname: svc, Qtype: mdns.TypeA, Client: "172.18.0.5", Answer: vip},
		{Name: "a resolver in the cluster gets the IP too", Qname: svc, Qtype: mdns.TypeA, Client: sharedResolver, Answer: vip},
		{
			Name:   "a network that both this cluster and another announce counts as inside",
			Qname:  svc,
			Qtype:  mdns.TypeA,
			Client: "10.1.3.3",
			Answer: vip,
		},
		{
			Name:   "a narrower network of another cluster is not inside",
			Qname:  svc,
			Qtype:  mdns.TypeA,
			Client: "10.3.0.9",
			Answer: []string{svc + " A 10.3.0.1"},
		},
		{
			Name:   "a client subnet from a trusted resolver",
			Qname:  svc,
			Qtype:  mdns.TypeA,
			Client: "192.0.2.1",
			Change: edns(usualUDPSize, subnetOf("10.1.4.0/24")),
			Answer: vip,
		},
		{
			Name:   "a client outside behind a trusted resolver",
			Qname:  svc,
			Qtype:  mdns.TypeA,
			Client: "192.0.2.1",
			Change: edns(usualUDPSize, subnetOf("10.3.4.0/24")),
			Answer: []string{svc + " A 10.3.0.1"},
		},
		{
			Name:   "an unknown client gets endpoints",
			Qname:  svc,
			Qtype:  mdns.TypeA,
			Client: "203.0.113.9",
			Answer: []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"},
		},
		{
			Name:   "another cluster of the region gets endpoints",
			Qname:  svc,
			Qtype:  mdns.TypeAAAA,
			Client: "fd01::9",
			Answer: []string{svc + " AAAA fd01::2"},
		},
		{Name: "there is no AAAA record where the IP is of IPv4", Qname: svc, Qtype: mdns.TypeAAAA, Ns: []string{soa}},
		{Name: "MCS 2.3.2 SRV names the service", Qname: srv, Qtype: mdns.TypeSRV, Change: edns(usualUDPSize), Answer: one, Extra: vip},
		{
			Name:  "SRV of a port that is not exported",
			Qname: "_nope._tcp." + svc,
			Qtype: mdns.TypeSRV,
			Rcode: mdns.RcodeNameError,
			Ns:    []string{soa},
		},
		{Name: "SRV without a port is empty", Qname: "_tcp." + svc, Qtype: mdns.TypeSRV, Ns: []string{soa}},
		{Name: "a pinned name gets endpoints", Qname: pinned, Qtype: mdns.TypeA, Answer: []string{pinned + " A 10.3.0.1"}},
		{
			Name:   "an endpoint's name gets its own address",
			Qname:  "10-3-0-1." + svc,
			Qtype:  mdns.TypeA,
			Answer: []string{"10-3-0-1." + svc + " A 10.3.0.1"},
		},
		{
			Name:   "a headless service has no IP, whatever an import says",
			Qname:  "db.shop.svc.clusterset.local.",
			Qtype:  mdns.TypeAAAA,
			Answer: []string{"db.shop.svc.clusterset.local. AAAA fd01::11"},
		},
		{
			Name:   "a service that is not imported here",
			Qname:  "catalog.shop.svc.clusterset.local.",
			Qtype:  mdns.TypeA,
			Answer: []string{"catalog.shop.svc.clusterset.local. A 10.2.1.1"},
		},
		{Name: "ANY", Qname: svc, Qtype: mdns.TypeANY, Answer: []string{svc + ` HINFO "RFC8482" ""`}},
		{Name: "another type", Qname: svc, Qtype: mdns.TypeTXT, Ns: []string{soa}},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
}

// A running server follows a clusterset IP that is added, replaced and removed.
func TestClustersetIPChangesApplyAtOnce(t *testing.T) {
	f := newFixture(t)
	v := newVIPs(nil)
	s := f.run(inCluster(v))
	// An empty want stands for no clusterset IP, so that the answer has the endpoints in 10.1.0.0/24.
	awaitAnswer := func(client, want string) {
		t.Helper()
		await.Until(t, 10*time.Second, "the answer", func() error {
			got := strings.Join(addresses(t, s, svc, client), " ")
			if got == want || want == "" && strings.HasPrefix(got, "10.1.0.") {
				return nil
			}
			return fmt.Errorf("answered %q, expected %q", got, want)
		})
	}
	awaitInCluster := func(want string) { t.Helper(); awaitAnswer(westClient, want) }
	awaitInCluster("")
	serial := s.serial.Load()
	for _, ip := range []string{"10.96.0.7", "10.96.0.9", ""} {
		v.set(checkoutService, ip)
		awaitInCluster(ip)
	}
	if s.serial.Load() == serial {
		t.Error("the serial of the zone stayed as it was")
	}
	v.set(checkoutService, "10.96.0.7")
	awaitInCluster("10.96.0.7")
	// The clusterset IP survives changes of the service and of reachability. An outside client shows when each has been applied.
	f.upsert("us-west", set("us-west-1", checkoutService, ep("10.1.0.8", "a")))
	awaitAnswer("203.0.113.9", "10.1.0.8")
	awaitInCluster("10.96.0.7")
	f.cat.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"asia-east": catalog.Out}}, epoch)
	awaitAnswer("10.3.0.9", "10.1.0.8") // this client is in asia-east, and fails over to us-west
	awaitInCluster("10.96.0.7")
}

// Clients in the cluster are refused for a new service until its clusterset IP arrives or vipGracePeriod ends. A change of the
// service does not restart that period, and nor does the removal of the IP.
func TestClientsInTheClusterWaitForTheClustersetIPOfANewService(t *testing.T) {
	const (
		name                   = "fresh.shop.svc.clusterset.local."
		inside, outside        = westClient, "203.0.113.9"
		endpoint, clustersetIP = "10.1.7.1", "10.96.0.7"
	)
	fresh := catalog.ServiceName{Namespace: "shop", Name: "fresh"}
	for _, imported := range []bool{true, false} {
		f := newFixture(t)
		v := newVIPs(nil)
		now := epoch
		s := f.server(inCluster(v), func(c *Config) { c.Clock = func() time.Time { return now } })
		apply := f.follow(s) // passes the catalog's changes to the server, at the given time since epoch
		expectAnswer := func(client, want string) {
			t.Helper()
			if got := strings.Join(addresses(t, s, name, client), " "); got != want {
				t.Errorf("imported %t, after %s, for %s: expected %q, found %q", imported, now.Sub(epoch), client, want, got)
			}
		}

		// The service appears, and changes a second later. Only the client outside the cluster gets an answer.
		f.upsert("us-west", set("us-west-1", fresh, ep("10.1.7.2", "a")))
		apply(0)
		now = epoch.Add(time.Second)
		f.upsert("us-west", set("us-west-1", fresh, ep(endpoint, "a")))
		apply(time.Second)
		expectAnswer(outside, endpoint)
		for _, qtype := range []uint16{mdns.TypeA, mdns.TypeSRV} {
			Case{Qname: name, Qtype: qtype, Client: inside, Rcode: mdns.RcodeRefused, NotAuthoritative: true}.run(t, s)
		}

		// Either the IP arrives and is removed again, or the grace period ends. Both end the wait.
		if imported {
			v.set(fresh, clustersetIP)
			s.applyVIPs(now)
			expectAnswer(inside, clustersetIP)
			v.set(fresh, "")
			s.applyVIPs(now)
		} else {
			now = epoch.Add(vipGracePeriod)
		}
		expectAnswer(inside, endpoint)
	}
}

// DNS does not know which endpoints a clusterset IP leads to, so Tally counts such answers as lookups but for no region.
func TestClustersetIPAnswersCountWithoutRegion(t *testing.T) {
	f := newFixture(t)
	s := f.server(inCluster(newVIPs(map[catalog.ServiceName]string{checkoutService: "10.96.0.7"})))
	w := s.newWorker(s.newStats())
	for _, q := range []struct {
		name  string
		qtype uint16
	}{
		{svc, mdns.TypeA},                   // a lookup
		{svc, mdns.TypeAAAA},                // a lookup
		{"_http._tcp." + svc, mdns.TypeSRV}, // a lookup
		{svc, mdns.TypeTXT},                 // not counted
		{"10-3-0-1." + svc, mdns.TypeA},     // an explicit query, because it names an endpoint
	} {
		packet, err := new(mdns.Msg).SetQuestion(q.name, q.qtype).Pack()
		if err != nil {
			t.Fatal(err)
		}
		w.answer(packet, peer{from: netip.MustParseAddr(westClient)}, nil)
	}
	if got := s.Tally(); got.Lookups != 3 || got.Failed != 0 || got.Explicit != 1 || len(got.Named) != 0 {
		t.Errorf("got %+v, want 3 lookups (A, AAAA and SRV), 1 explicit query (the endpoint's name), no failure and no region", got)
	}
}

func TestAnswerWithAClustersetIPDoesNotAllocate(t *testing.T) {
	s := newFixture(t).server(inCluster(newVIPs(map[catalog.ServiceName]string{checkoutService: "10.96.0.7"})))
	w, out := s.newWorker(&stats{}), make([]byte, 0, maxUDP)
	for name, qtype := range map[string]uint16{svc: mdns.TypeA, "_http._tcp." + svc: mdns.TypeSRV} {
		packet, err := new(mdns.Msg).SetQuestion(name, qtype).Pack()
		if err != nil {
			t.Fatal(err)
		}
		from := peer{from: netip.MustParseAddr(westClient)}
		if n := testing.AllocsPerRun(100, func() { out = w.answer(packet, from, out[:0]) }); n > 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// The cluster announces only a node's address. Config.PodZone still identifies its pods, and takes precedence over the networks
// of other clusters.
func TestPodsOutsideTheAnnouncedNetworksGetClustersetIPs(t *testing.T) {
	f := newFixture(t)
	f.upsert("us-west", catalog.Record{Cluster: &catalog.Cluster{Name: "us-west-1", Prefixes: []catalog.ClientPrefix{
		{Prefix: netip.MustParsePrefix("172.18.0.5/32"), Zone: "b"},
	}}})
	f.upsert("asia-east", catalog.Record{Cluster: &catalog.Cluster{Name: "asia-east-1", Prefixes: []catalog.ClientPrefix{
		{Prefix: netip.MustParsePrefix("10.3.0.0/16")},
	}}})
	pods := map[string]string{"172.18.0.6": "b", "172.18.0.7": "not-announced-yet", "10.3.0.8": "b"}
	s := f.server(inCluster(newVIPs(map[catalog.ServiceName]string{checkoutService: "10.96.0.7"})), func(c *Config) {
		c.PodZone = func(a netip.Addr) (string, bool) {
			zone, inside := pods[a.String()]
			return zone, inside
		}
	})
	vip := []string{svc + " A 10.96.0.7"}
	// An unknown client gets the endpoints of the server's locality, us-west/a. A client in asia-east gets 10.3.0.1.
	endpoints := []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"}
	for _, c := range []Case{
		{Name: "a pod", Client: "172.18.0.6", Answer: vip},
		{Name: "a pod in a new zone", Client: "172.18.0.7", Answer: vip},
		{Name: "a pod in a network that another cluster announces", Client: "10.3.0.8", Answer: vip},
		{Name: "a pod behind a trusted resolver", Client: "192.0.2.1", Change: edns(usualUDPSize, subnetOf("172.18.0.6/32")), Answer: vip},
		{Name: "a machine in the subnet of the pods", Client: "172.18.0.9", Answer: endpoints},
		{Name: "a client of the other cluster", Client: "10.3.0.9", Answer: []string{svc + " A 10.3.0.1"}},
	} {
		c.Qname, c.Qtype = svc, mdns.TypeA
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
}
