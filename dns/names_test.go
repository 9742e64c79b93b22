package dns

import (
	"fmt"
	"maps"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

const svc = "checkout.shop.svc.clusterset.local."

// One case for each form of name. Unless a case says otherwise, the client is in us-west/a. Addresses in 10.1.0.0/16 are in
// us-west, 10.2.0.0/16 in eu-central, and 10.3.0.0/16 in asia-east. shop/db is headless, and shop/catalog runs only in
// eu-central.
func TestNamesOfServices(t *testing.T) {
	s := newFixture(t).server()
	dbAll := []string{
		"db.shop.svc.clusterset.local. A 10.1.1.1",
		"db.shop.svc.clusterset.local. A 10.1.1.2",
		"db.shop.svc.clusterset.local. A 10.1.2.1",
	}
	for _, c := range []Case{
		{Name: "a client gets the endpoints of its own zone", Qname: svc, Qtype: mdns.TypeA,
			Answer: []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"}},
		{Name: "AAAA comes from the same zone as A", Qname: svc, Qtype: mdns.TypeAAAA, Answer: []string{svc + " AAAA fd01::1"}},
		{Name: "a client of another region gets that region's", Qname: svc, Qtype: mdns.TypeA, Client: "10.3.0.9",
			Answer: []string{svc + " A 10.3.0.1"}},
		{Name: "a client in a region without the service gets another region's", Qname: "catalog.shop.svc.clusterset.local.", Qtype: mdns.TypeA,
			Client: "10.3.0.9", Answer: []string{"catalog.shop.svc.clusterset.local. A 10.2.1.1"}},
		{Name: "a client in no known network has the replica's locality", Qname: svc, Qtype: mdns.TypeA, Client: "203.0.113.9",
			Answer: []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"}},
		{Name: "a pinned name asks for one region", Qname: "checkout.shop.svc.asia-east.region.clusterset.local.", Qtype: mdns.TypeA,
			Answer: []string{"checkout.shop.svc.asia-east.region.clusterset.local. A 10.3.0.1"}},
		{Name: "a pinned name has no data where the region lacks the service",
			Qname: "catalog.shop.svc.asia-east.region.clusterset.local.", Qtype: mdns.TypeA,
			Ns: []string{soa}},
		{Name: "a pinned name of an unknown region does not exist", Qname: "checkout.shop.svc.mars.region.clusterset.local.", Qtype: mdns.TypeA,
			Rcode: mdns.RcodeNameError, Ns: []string{soa}},
		{Name: "a headless service answers with every endpoint", Qname: "db.shop.svc.clusterset.local.", Qtype: mdns.TypeA, Answer: dbAll},
		{Name: "a headless endpoint has a name", Qname: "db-0.us-west-1.db.shop.svc.clusterset.local.", Qtype: mdns.TypeA,
			Answer: []string{"db-0.us-west-1.db.shop.svc.clusterset.local. A 10.1.1.1"}},
		{Name: "a headless endpoint has a name in both families", Qname: "db-0.us-west-1.db.shop.svc.clusterset.local.", Qtype: mdns.TypeAAAA,
			Answer: []string{"db-0.us-west-1.db.shop.svc.clusterset.local. AAAA fd01::11"}},
		{Name: "a cluster id may be two labels", Qname: "db-0.us-west.two.db.shop.svc.clusterset.local.", Qtype: mdns.TypeA,
			Answer: []string{"db-0.us-west.two.db.shop.svc.clusterset.local. A 10.1.2.1"}},
		{Name: "a headless endpoint without a hostname is named by its address",
			Qname: "10-1-1-2.us-west-1.db.shop.svc.clusterset.local.", Qtype: mdns.TypeA,
			Answer: []string{"10-1-1-2.us-west-1.db.shop.svc.clusterset.local. A 10.1.1.2"}},
		{Name: "an endpoint that is not headless is named by its address", Qname: "10-3-0-1." + svc, Qtype: mdns.TypeA,
			Answer: []string{"10-3-0-1." + svc + " A 10.3.0.1"}},
		{
			Name:  "an address that is no endpoint does not exist",
			Qname: "10-9-9-9." + svc,
			Qtype: mdns.TypeA,
			Rcode: mdns.RcodeNameError,
			Ns:    []string{soa},
		},
		{Name: "names are matched without case and echoed with it", Qname: "ChEckout.sHop.SVC.clusterset.LOCAL.", Qtype: mdns.TypeA,
			Answer: []string{"ChEckout.sHop.SVC.clusterset.LOCAL. A 10.1.0.1", "ChEckout.sHop.SVC.clusterset.LOCAL. A 10.1.0.2"}},
		{Name: "MCS 2.2 the schema version is a TXT record", Qname: "dns-version.clusterset.local.", Qtype: mdns.TypeTXT,
			Answer: []string{`dns-version.clusterset.local. TXT "1.0.0"`}},
		{Name: "the apex has NS", Qname: "clusterset.local.", Qtype: mdns.TypeNS,
			Answer: []string{"clusterset.local. NS ns.dns.clusterset.local."}, Extra: []string{"ns.dns.clusterset.local. A 127.0.0.1"}},
		{Name: "the apex has SOA", Qname: "clusterset.local.", Qtype: mdns.TypeSOA, Answer: []string{soa}},
		{Name: "the name server has the address that received the query", Qname: "ns.dns.clusterset.local.", Qtype: mdns.TypeA,
			Answer: []string{"ns.dns.clusterset.local. A 127.0.0.1"}},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
}

// Resolvers take NXDOMAIN to mean that nothing exists below a name, so each parent of an existing name must get an empty NOERROR.
// The headless shop/db runs in the clusters "us-west-1" and "us-west.two".
func TestRFC8020EmptyNonTerminalsExist(t *testing.T) {
	s := newFixture(t).server()
	for name, rcode := range map[string]int{
		"svc.clusterset.local.":                                       mdns.RcodeSuccess,
		"shop.svc.clusterset.local.":                                  mdns.RcodeSuccess,
		"_tcp." + svc:                                                 mdns.RcodeSuccess,
		"us-west-1.db.shop.svc.clusterset.local.":                     mdns.RcodeSuccess,
		"us-west.two.db.shop.svc.clusterset.local.":                   mdns.RcodeSuccess,
		"two.db.shop.svc.clusterset.local.":                           mdns.RcodeSuccess,
		"region.clusterset.local.":                                    mdns.RcodeSuccess,
		"eu-central.region.clusterset.local.":                         mdns.RcodeSuccess,
		"svc.eu-central.region.clusterset.local.":                     mdns.RcodeSuccess,
		"shop.svc.eu-central.region.clusterset.local.":                mdns.RcodeSuccess,
		"_tcp.checkout.shop.svc.eu-central.region.clusterset.local.":  mdns.RcodeSuccess,
		"dns.clusterset.local.":                                       mdns.RcodeSuccess,
		"clusterset.local.":                                           mdns.RcodeSuccess,
		"nope.clusterset.local.":                                      mdns.RcodeNameError,
		"nope.svc.clusterset.local.":                                  mdns.RcodeNameError,
		"nope.shop.svc.clusterset.local.":                             mdns.RcodeNameError,
		"_sctp." + svc:                                                mdns.RcodeNameError, // it has no SCTP port
		"_nope._tcp." + svc:                                           mdns.RcodeNameError,
		"x._http._tcp." + svc:                                         mdns.RcodeNameError,
		"us-west-1." + svc:                                            mdns.RcodeNameError, // only if headless (MCS 2.3.4)
		"nope.us-west-1.db.shop.svc.clusterset.local.":                mdns.RcodeNameError,
		"x.db-0.us-west-1.db.shop.svc.clusterset.local.":              mdns.RcodeNameError,
		"wo.db.shop.svc.clusterset.local.":                            mdns.RcodeNameError, // only a part of the label "two"
		"x.dns-version.clusterset.local.":                             mdns.RcodeNameError,
		"10-1-0-1.checkout.shop.svc.us-west.region.clusterset.local.": mdns.RcodeNameError, // endpoints have no regional names
		"svc.nope.region.clusterset.local.":                           mdns.RcodeNameError,
		"x.eu-central.region.clusterset.local.":                       mdns.RcodeNameError,
	} {
		Case{Qname: name, Qtype: mdns.TypeA, Rcode: rcode, Ns: []string{soa}}.run(t, s)
		if t.Failed() {
			t.Fatalf("at %s", name)
		}
	}
}

// The priorities are the client's zone us-west/a, us-west/b, and then the other regions by name. The endpoints of each priority
// divide a weight of 10000.
func TestRFC2782SRVListsServingEndpointsFirst(t *testing.T) {
	s := newFixture(t).server()
	const q = "_http._tcp." + svc
	target := func(name, addr string) string { return name + "." + svc + " " + addr }
	Case{Qname: q, Qtype: mdns.TypeSRV, Change: edns(usualUDPSize),
		Answer: []string{
			q + " SRV 0 3333 80 10-1-0-1." + svc, q + " SRV 0 3333 80 10-1-0-2." + svc, q + " SRV 0 3333 80 fd01--1." + svc,
			q + " SRV 1 5000 80 10-1-0-3." + svc, q + " SRV 1 5000 80 fd01--2." + svc,
			q + " SRV 2 10000 80 10-3-0-1." + svc,
			q + " SRV 3 3333 80 10-2-0-1." + svc, q + " SRV 3 3333 80 fd02--1." + svc, q + " SRV 3 3333 80 10-2-0-2." + svc,
		},
		Extra: []string{
			target("10-1-0-1", "A 10.1.0.1"), target("10-1-0-2", "A 10.1.0.2"), target("fd01--1", "AAAA fd01::1"),
			target("10-1-0-3", "A 10.1.0.3"), target("fd01--2", "AAAA fd01::2"), target("10-3-0-1", "A 10.3.0.1"),
			target("10-2-0-1", "A 10.2.0.1"), target("10-2-0-2", "A 10.2.0.2"), target("fd02--1", "AAAA fd02::1"),
		}}.run(t, s)
}

// The SRV answer of the headless shop/db has one target for each hostname and cluster, and each target resolves. An endpoint
// without a hostname is named by its address.
func TestMCSHeadlessSRVNamesEveryEndpoint(t *testing.T) {
	s := newFixture(t).server()
	m := new(mdns.Msg).SetQuestion("_dns._udp.db.shop.svc.clusterset.local.", mdns.TypeSRV)
	m.SetEdns0(usualUDPSize, false)
	r := ask(t, s, m, westClient)
	// In the fixture, the clusters us-west-1 and us-west.two each have a host db-0. The endpoint 10.1.1.2 has no hostname.
	want := map[string]bool{
		"db-0.us-west-1.db.shop.svc.clusterset.local.":     true,
		"10-1-1-2.us-west-1.db.shop.svc.clusterset.local.": true,
		"db-0.us-west.two.db.shop.svc.clusterset.local.":   true,
	}
	for _, rr := range r.Answer {
		srv := rr.(*mdns.SRV)
		if !want[srv.Target] || srv.Port != 53 {
			t.Errorf("unexpected %v", srv)
		}
		a := ask(t, s, new(mdns.Msg).SetQuestion(srv.Target, mdns.TypeA), westClient)
		if len(a.Answer) == 0 {
			t.Errorf("target %s does not resolve", srv.Target)
		}
		delete(want, srv.Target)
	}
	if len(want) > 0 {
		t.Errorf("missing %v in %v", want, r)
	}
}

// The oldest export defines the port "http" as 80/TCP. eu-central exposes 80/TCP under the name "web", whose target port is 8080, so
// it is listed. asia-east has the name "http" with another number, so it is not.
func TestKEP1645SRVNamesEndpointsOfExportersThatExposeThePort(t *testing.T) {
	f := newFixture(t)
	odd := catalog.ServiceName{Namespace: "shop", Name: "odd"}
	export := func(cluster, addr string, age time.Duration, ports ...catalog.Port) catalog.Record {
		e := ep(addr, "a")
		e.Ports = map[string]uint16{"web": 8080}
		r := set(cluster, odd, e)
		r.Set.Ports, r.Set.CreatedAt = ports, epoch.Add(-age)
		return r
	}
	http := catalog.Port{Name: "http", Protocol: catalog.TCP, Number: 80}
	f.upsert("us-west", export("us-west-1", "10.1.4.1", 3*time.Hour, http))
	f.upsert("eu-central", export("eu-central-1", "10.2.4.1", 2*time.Hour, catalog.Port{Name: "web", Protocol: catalog.TCP, Number: 80}))
	f.upsert("asia-east", export("asia-east-1", "10.3.4.1", time.Hour, catalog.Port{Name: "http", Protocol: catalog.TCP, Number: 81}))
	const q = "_http._tcp.odd.shop.svc.clusterset.local."
	r := ask(t, f.server(), new(mdns.Msg).SetQuestion(q, mdns.TypeSRV), westClient)
	found := map[string]uint16{}
	for _, rr := range r.Answer {
		found[rr.(*mdns.SRV).Target] = rr.(*mdns.SRV).Port
	}
	want := map[string]uint16{"10-1-4-1.odd.shop.svc.clusterset.local.": 80, "10-2-4-1.odd.shop.svc.clusterset.local.": 8080}
	if !maps.Equal(found, want) {
		t.Errorf("expected %v, found %v", want, found)
	}
}

// An SRV query without _PORT._PROTO lists every port number of the service. CoreDNS answers this way for Services, and the
// conformance tests of the Multi-Cluster Services API expect it. The records of an answer divide a weight of 10000.
func TestSRVAtAServicesOwnNameListsEveryPort(t *testing.T) {
	f := newFixture(t)
	inShop := func(name string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: name} }
	// shop/api has the fixture's ports 80, 53 and 9. shop/portless has none. shop/hosts has one endpoint in each of two clusters.
	portless := headlessSet("us-west-1", inShop("portless"), host("a", "10.1.8.1", "a"))
	portless.Set.Ports = nil
	f.upsert("us-west", set("us-west-1", inShop("api"), ep("10.1.8.1", "a")), portless)
	for i, cluster := range []string{"us-west-1", "us-west.two"} {
		export := headlessSet(cluster, inShop("hosts"), host("a", fmt.Sprint("10.1.8.", i+1), "a"))
		export.Set.Ports = []catalog.Port{
			{Name: "tcp", Protocol: catalog.TCP, Number: 42},
			{Name: "udp", Protocol: catalog.UDP, Number: 42},
			{Protocol: catalog.TCP, Number: 9},
		}
		f.upsert("us-west", export)
	}
	const (
		api      = "api.shop.svc.clusterset.local."
		pinned   = "api.shop.svc.us-west.region.clusterset.local."
		endpoint = "10-1-8-1." + api
		hosts    = "hosts.shop.svc.clusterset.local."
		host1    = "a.us-west-1." + hosts
		host2    = "a.us-west.two." + hosts
	)
	withoutVIP := f.server()
	withVIP := f.server(inCluster(newVIPs(map[catalog.ServiceName]string{inShop("api"): "10.96.0.7"})))
	check := func(s *Server, c Case) {
		c.Qtype = mdns.TypeSRV
		c.Change = edns(usualUDPSize)
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
	threePorts := func(name, target string) []string {
		return []string{name + " SRV 0 3333 80 " + target, name + " SRV 0 3333 53 " + target, name + " SRV 0 3333 9 " + target}
	}
	check(withVIP, Case{
		Name:   "with a clusterset IP the target is the service",
		Qname:  api,
		Answer: threePorts(api, api),
		Extra:  []string{api + " A 10.96.0.7"},
	})
	check(withoutVIP, Case{
		Name:   "without a clusterset IP the target is the endpoint",
		Qname:  api,
		Answer: threePorts(api, endpoint),
		Extra:  []string{endpoint + " A 10.1.8.1"},
	})
	check(withVIP, Case{
		Name:   "a name that is pinned to a region ignores the clusterset IP",
		Qname:  pinned,
		Answer: threePorts(pinned, endpoint),
		Extra:  []string{endpoint + " A 10.1.8.1"},
	})
	check(withVIP, Case{
		Name:  "TCP and UDP port 42 of a headless endpoint share one record",
		Qname: hosts,
		Answer: []string{
			hosts + " SRV 0 2500 42 " + host1, hosts + " SRV 0 2500 9 " + host1,
			hosts + " SRV 0 2500 42 " + host2, hosts + " SRV 0 2500 9 " + host2,
		},
		Extra: []string{host1 + " A 10.1.8.1", host2 + " A 10.1.8.2"},
	})
	check(withVIP, Case{Name: "a service without ports has no records", Qname: "portless.shop.svc.clusterset.local.", Ns: []string{soa}})
}

// shop/checkout has an unnamed TCP port, which the empty port label "_" must not match.
func TestUnnamedPortsHaveNoSRV(t *testing.T) {
	s := newFixture(t).server()
	Case{Qname: "_._tcp." + svc, Qtype: mdns.TypeSRV, Rcode: mdns.RcodeNameError, Ns: []string{soa}}.run(t, s)
}
