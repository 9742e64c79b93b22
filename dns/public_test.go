package dns

import (
	"encoding/json"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
)

const (
	publicSOA     = "app.example.com. SOA"
	unknownClient = "198.51.100.7"
	european      = "198.18.0.7"
)

func publicName(label string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: publiczone.Namespace, Name: label}
}

func publicSet(cluster, label string, endpoints ...catalog.Endpoint) catalog.Record {
	r := set(cluster, publicName(label), endpoints...)
	r.Set.Source, r.Set.Ports = publiczone.Source, nil
	return r
}

// newPublicFixture serves app.example.com from us-west. The names of the services encode host names: "zone-apex" is the zone
// itself, "-dot-" is a dot, and "any-host" is "*". Only www also has a gateway in eu-central, 203.0.113.101.
func newPublicFixture(t *testing.T) (*fixture, *Server) {
	f := newFixture(t)
	f.upsert("us-west",
		publicSet("us-west-1", "www", ep("203.0.113.1", ""), ep("2001:db8::1", "")),
		publicSet("us-west-1", "zone-apex", ep("203.0.113.2", "")),
		publicSet("us-west-1", "api-dot-v1-dot-eu", ep("203.0.113.3", "")),
		publicSet("us-west-1", "any-host-dot-pr", ep("203.0.113.4", "")),
		publicSet("us-west-1", "any-host-dot-b-dot-pr", ep("203.0.113.5", "")),
		publicSet("us-west-1", "main-dot-pr", ep("203.0.113.6", "")),
		set("us-west.two", publicName("www"), ep("10.1.9.9", "")),
		set("us-west.two", publicName("exported"), ep("10.1.9.9", "")),
	)
	f.upsert("eu-central", publicSet("eu-central-1", "www", ep("203.0.113.101", "")))
	s, err := NewPublic(publiczone.Config{
		Zone: "app.example.com", NameServers: []string{"ns1.example.com", "ns2.example.net"}, Rate: 50,
		Clients: map[string][]netip.Prefix{"eu-central": {netip.MustParsePrefix("198.18.0.0/15")}},
	}, config(), f.cat)
	if err != nil {
		t.Fatal(err)
	}
	s.apply(catalog.Changes{All: true}, epoch)
	return f, s
}

// publicCase asks for the A records of a name below the public zone.
func publicCase(host, client string, addresses ...string) Case {
	c := Case{Name: host + " from " + client, Qname: host + "app.example.com.", Qtype: mdns.TypeA, Client: client}
	for _, address := range addresses {
		c.Answer = append(c.Answer, c.Qname+" A "+address)
	}
	if len(addresses) == 0 {
		c.Ns = []string{publicSOA}
	}
	return c
}

func noPublicName(host string) Case {
	c := publicCase(host, "10.1.0.99")
	c.Rcode = mdns.RcodeNameError
	return c
}

// The gateways publish www, the apex, api.v1.eu, *.pr (203.0.113.4), *.b.pr (.5) and main.pr (.6). The closest match answers, and
// parents exist without records. Internal names, and ordinary services in the public namespace, must not be visible.
func TestPublicZoneHasOnlyHostNamesOfGateways(t *testing.T) {
	_, s := newPublicFixture(t)
	const www, apex = "www.app.example.com.", "app.example.com."
	refused := func(name string) Case {
		return Case{Name: name, Qname: name, Qtype: mdns.TypeA, Rcode: mdns.RcodeRefused, NotAuthoritative: true}
	}
	for _, c := range []Case{
		// All hosts have a gateway in us-west, where the server is. Only www also has one in eu-central (.101).
		publicCase("www.", unknownClient, "203.0.113.1"),
		publicCase("WwW.", unknownClient, "203.0.113.1"),
		publicCase("www.", european, "203.0.113.101"),
		publicCase("www.", "10.2.0.7", "203.0.113.1"), // the private networks of clusters mean nothing here
		publicCase("", unknownClient, "203.0.113.2"),
		publicCase("api.v1.eu.", european, "203.0.113.3"),
		publicCase("v1.eu.", unknownClient),
		publicCase("eu.", unknownClient),
		publicCase("pr.", unknownClient),
		publicCase("a.pr.", unknownClient, "203.0.113.4"),
		publicCase("b.pr.", unknownClient, "203.0.113.4"), // *.b.pr does not match b.pr itself
		publicCase("x.y.b.pr.", unknownClient, "203.0.113.5"),
		publicCase("main.pr.", unknownClient, "203.0.113.6"),
		publicCase("x.main.pr.", unknownClient, "203.0.113.4"),
		noPublicName("x.www."),
		// These are the names of the services behind two hosts, an ordinary service, and names of the internal zone.
		noPublicName("zone-apex."),
		noPublicName("api-dot-v1-dot-eu."),
		noPublicName("exported."),
		noPublicName("checkout.shop.svc."),
		noPublicName("www.federator-public.svc."),
		noPublicName("ns.dns."),
		noPublicName("dns-version."),
		noPublicName("xds."),
		refused("checkout.shop.svc.clusterset.local."),
		refused("example.com."),
		{Name: "AAAA", Qname: www, Qtype: mdns.TypeAAAA, Answer: []string{www + " AAAA 2001:db8::1"}},
		{Name: "SRV", Qname: www, Qtype: mdns.TypeSRV, Ns: []string{publicSOA}},
		{Name: "ANY", Qname: www, Qtype: mdns.TypeANY, Answer: []string{www + ` HINFO "RFC8482" ""`}},
		{Name: "SOA", Qname: apex, Qtype: mdns.TypeSOA, Answer: []string{publicSOA}},
		{Name: "NS", Qname: apex, Qtype: mdns.TypeNS, Answer: []string{apex + " NS ns1.example.com.", apex + " NS ns2.example.net."}},
		{Name: "AXFR", Qname: apex, Qtype: mdns.TypeAXFR, Rcode: mdns.RcodeRefused, NotAuthoritative: true},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
	r := ask(t, s, new(mdns.Msg).SetQuestion(apex, mdns.TypeSOA), unknownClient)
	if primary := r.Answer[0].(*mdns.SOA).Ns; primary != "ns1.example.com." || r.RecursionAvailable {
		t.Errorf("expected the first name server and no recursion, found %v", r)
	}
}

// The public zone uses the client subnet of untrusted senders too. 198.18.0.0/15 is configured as eu-central, whose gateway is
// 203.0.113.101.
func TestPublicAnswersFollowTheClientSubnetOfAnyResolver(t *testing.T) {
	_, s := newPublicFixture(t)
	m := new(mdns.Msg).SetQuestion("www.app.example.com.", mdns.TypeA)
	edns(usualUDPSize, &mdns.EDNS0_SUBNET{Code: mdns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.ParseIP("198.19.3.0")})(m)
	r := ask(t, s, m, unknownClient)
	checkRecords(t, "answer", r.Answer, []string{"www.app.example.com. A 203.0.113.101"})
	if scope := r.IsEdns0().Option[0].(*mdns.EDNS0_SUBNET).SourceScope; scope != 15 {
		t.Errorf("expected the scope of the listed network, 15, found %d", scope)
	}
}

// www fails over from us-west's gateway to eu-central's (203.0.113.101), and still resolves if both are unhealthy. A removed host
// name, api.v1.eu, disappears together with its parents.
func TestPublicAnswersFollowHealthAndRemovals(t *testing.T) {
	f, s := newPublicFixture(t)
	down := func(address string) catalog.Endpoint {
		e := ep(address, "")
		e.Health = catalog.Unhealthy
		return e
	}
	changed := catalog.Changes{Services: []catalog.ServiceName{publicName("www"), publicName("api-dot-v1-dot-eu"), checkoutService}}
	f.upsert("us-west", publicSet("us-west-1", "www", down("203.0.113.1")))
	s.apply(changed, epoch)
	publicCase("www.", unknownClient, "203.0.113.101").run(t, s)

	f.upsert("eu-central", publicSet("eu-central-1", "www", down("203.0.113.101")))
	s.apply(changed, epoch)
	if r := ask(t, s, new(mdns.Msg).SetQuestion("www.app.example.com.", mdns.TypeA), unknownClient); len(r.Answer) == 0 {
		t.Errorf("expected an address although all gateways are unhealthy, found %v", r)
	}

	removed := publicSet("us-west-1", "api-dot-v1-dot-eu")
	f.apply(catalog.Delta{Region: "us-west", Deletes: []catalog.RecordKey{removed.Key()}})
	s.apply(changed, epoch)
	noPublicName("api.v1.eu.").run(t, s)
	noPublicName("eu.").run(t, s)
}

// The limit of 50 UDP answers a second also applies to a client in a configured network. TCP is not limited.
func TestPublicZoneLimitsTheRateOfListedClientsToo(t *testing.T) {
	_, s := newPublicFixture(t)
	m := new(mdns.Msg).SetQuestion("www.app.example.com.", mdns.TypeA)
	answered := 0
	for range 80 {
		answered += len(ask(t, s, m, european).Answer)
	}
	if answered != 50 || !ask(t, s, m, european).Truncated { // the fixture's Rate
		t.Errorf("expected 50 answers and then truncated ones, found %d", answered)
	}
	packet, _ := m.Pack()
	if r := unpack(t, askRaw(s, packet, european, overTCP)); len(r.Answer) != 1 {
		t.Errorf("expected an answer over TCP, found %v", r)
	}
}

// TXT, CAA and CNAME records are served beside the gateways' host names, here www and *.pr. A CNAME wins over a wildcard, but not
// over an exact host name. A case without data expects an empty NOERROR.
func TestPublicZoneHasOtherRecords(t *testing.T) {
	_, s := newPublicFixture(t)
	records := publiczone.Records{}
	records.Add("", publiczone.CAA(128, "issue", "ca.example"))
	records.Add("_acme-challenge.new.shop", publiczone.TXT("a"))
	records.Add("_acme-challenge.new.shop", publiczone.TXT("b"))
	records.Add("_acme-challenge.new.shop", publiczone.TXT("a"))
	records.Add("text.pr", publiczone.TXT(strings.Repeat("x", 256)))
	records.Add("alias.pr", publiczone.CNAME("other.example.net"))
	records.Add("www", publiczone.CNAME("other.example.net"))
	records.Add("large", publiczone.TXT(strings.Repeat("x", 1000)))
	s.public.records = func() publiczone.Records { return records }
	has := func(host string, qtype uint16, data ...string) Case {
		c := Case{Name: host + mdns.TypeToString[qtype], Qname: host + "app.example.com.", Qtype: qtype, Ns: []string{publicSOA}}
		for _, text := range data {
			c.Answer = append(c.Answer, c.Qname+" "+text)
			c.Ns = nil
		}
		return c
	}
	for _, c := range []Case{
		has("", mdns.TypeCAA, `CAA 128 issue "ca.example"`),
		has("", mdns.TypeTXT),
		has("_Acme-Challenge.new.shop.", mdns.TypeTXT, `TXT "a"`, `TXT "b"`), // the duplicate is dropped
		has("_acme-challenge.new.shop.", mdns.TypeA),
		has("new.shop.", mdns.TypeCAA), // it has no gateway yet
		has("shop.", mdns.TypeA),
		noPublicName("other.shop."),
		has("text.pr.", mdns.TypeTXT, `TXT "`+strings.Repeat("x", 255)+`" "x"`), // a TXT string has at most 255 bytes
		// A TXT record does not hide the gateway of *.pr.
		publicCase("text.pr.", unknownClient, "203.0.113.4"),
		has("alias.pr.", mdns.TypeA, "CNAME other.example.net."),
		has("alias.pr.", mdns.TypeTXT, "CNAME other.example.net."),
		// The gateway of www answers, and its CNAME is ignored.
		publicCase("www.", unknownClient, "203.0.113.1"),
		has("www.", mdns.TypeCNAME),
		{Name: "too large for UDP", Qname: "large.app.example.com.", Qtype: mdns.TypeTXT, Truncated: true},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
}

// While the cluster us-west-1 is evacuated, www moves to the gateway in eu-central (203.0.113.101).
func TestPublicAnswersFollowAScopedEvacuation(t *testing.T) {
	f, s := newPublicFixture(t)
	scope := catalog.Scope{Region: "us-west", Cluster: "us-west-1"}
	spec, _ := json.Marshal(catalog.ScopedEvacuation{
		Scope:   scope,
		Target:  1_000_000, // all traffic, in parts per million
		Started: epoch,
		Shape:   catalog.Shape{Hold: catalog.Duration(time.Hour)},
	})
	f.upsert("us-west", object(catalog.KindScopedEvacuation, scope.Key(catalog.KindScopedEvacuation).Name, string(spec)))
	s.apply(catalog.Changes{All: true}, epoch)
	publicCase("www.", unknownClient, "203.0.113.101").run(t, s)
	publicCase("main.pr.", unknownClient, "203.0.113.6").run(t, s) // this host has no other gateway, so it stays
}
