package dns

import (
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

func withHealth(e catalog.Endpoint, h catalog.Health) catalog.Endpoint {
	e.Health = h
	return e
}

// addUnreadyServices adds three headless services. The source reports no endpoint of "mute" as ready, and one of the four of "part".
// All endpoints of "sick" fail their health checks.
func (f *fixture) addUnreadyServices() {
	name := func(s string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: s} }
	down, leaving := catalog.Unhealthy, catalog.Draining
	failingChecks := headlessSet("us-west-1", name("sick"), withHealth(host("a", "10.1.5.1", "a"), catalog.Unknown),
		withHealth(host("b", "10.1.5.2", "a"), catalog.Unknown), withHealth(host("c", "10.1.5.3", "b"), leaving))
	failingChecks.Set.Check = &catalog.Check{Kind: catalog.CheckTCP}
	f.upsert("us-west",
		headlessSet("us-west-1", name("mute"), withHealth(host("a", "10.1.3.1", "a"), down), withHealth(host("b", "10.1.3.2", "b"), leaving)),
		headlessSet("us-west-1", name("part"), host("a", "10.1.4.1", "a"), withHealth(host("b", "10.1.4.2", "a"), down),
			withHealth(host("c", "10.1.4.3", "a"), down)),
		failingChecks, catalog.Record{Health: &catalog.HealthTable{
			SetKey: failingChecks.Set.SetKey,
			Health: map[string]catalog.Health{"10.1.5.1": down, "10.1.5.2": down},
		}},
	)
	f.upsert("eu-central", headlessSet("eu-central-1", name("part"), withHealth(host("a", "10.2.4.1", "a"), down)))
}

// A headless service publishes only the endpoints that its source reports as ready, and does not exist without any. Failed health
// checks are different: if all endpoints fail them, panic mode still answers with those endpoints.
func TestHeadlessAnswersContainOnlyReadyEndpoints(t *testing.T) {
	f := newFixture(t)
	f.addUnreadyServices()
	s := f.server()
	const (
		noneReady     = "mute.shop.svc.clusterset.local." // a is unready, and b is draining
		oneReady      = "part.shop.svc.clusterset.local." // only a (10.1.4.1) of us-west-1 is ready; eu-central-1 has an unready a
		failingChecks = "sick.shop.svc.clusterset.local." // a (10.1.5.1) and b (10.1.5.2) fail their checks, and c is draining
	)
	nxdomain := func(name, qname string, qtype uint16) Case {
		return Case{Name: name, Qname: qname, Qtype: qtype, Rcode: mdns.RcodeNameError, Ns: []string{soa}}
	}
	for _, c := range []Case{
		nxdomain("MCS 2.4 none is ready: the service does not exist", noneReady, mdns.TypeA),
		nxdomain("none is ready: no AAAA name", noneReady, mdns.TypeAAAA),
		nxdomain("none is ready: no port names", "_dns._udp."+noneReady, mdns.TypeSRV),
		nxdomain("none is ready: no endpoint names", "a.us-west-1."+noneReady, mdns.TypeA),
		nxdomain("none is ready: no cluster names", "us-west-1."+noneReady, mdns.TypeA),
		nxdomain("none is ready: no pinned name", "mute.shop.svc.us-west.region.clusterset.local.", mdns.TypeA),
		{Name: "only the ready endpoint is answered", Qname: oneReady, Qtype: mdns.TypeA, Answer: []string{oneReady + " A 10.1.4.1"}},
		// The only endpoint gets the whole weight of its priority, which is 10000 (priorityWeight).
		{Name: "SRV lists only ready endpoints", Qname: "_dns._udp." + oneReady, Qtype: mdns.TypeSRV, Change: edns(usualUDPSize),
			Answer: []string{"_dns._udp." + oneReady + " SRV 0 10000 53 a.us-west-1." + oneReady},
			Extra:  []string{"a.us-west-1." + oneReady + " A 10.1.4.1"}},
		nxdomain("an unready endpoint has no name", "b.us-west-1."+oneReady, mdns.TypeA),
		nxdomain("an endpoint has no name if its whole cluster is unready", "a.eu-central-1."+oneReady, mdns.TypeA),
		{
			Name:   "all fail their health checks: panic mode answers with all but the draining one",
			Qname:  failingChecks,
			Qtype:  mdns.TypeA,
			Answer: []string{failingChecks + " A 10.1.5.1", failingChecks + " A 10.1.5.2"},
		},
		{Name: "names exist in panic mode", Qname: "b.us-west-1." + failingChecks, Qtype: mdns.TypeA,
			Answer: []string{"b.us-west-1." + failingChecks + " A 10.1.5.2"}},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}

	// The service exists as soon as one endpoint is ready.
	f.upsert("us-west", headlessSet("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "mute"}, host("a", "10.1.3.1", "a")))
	s.apply(catalog.Changes{All: true}, epoch)
	Case{Qname: noneReady, Qtype: mdns.TypeA, Answer: []string{noneReady + " A 10.1.3.1"}}.run(t, s)
}

// The source reports all endpoints as ready, and only this replica's probes fail. Panic mode then answers with all of them.
func TestHeadlessServiceSurvivesFailedProbes(t *testing.T) {
	f := newFixture(t)
	// The fixture's headless shop/db has exactly these four endpoints, in two clusters. Three of them have an A record.
	key := catalog.SetKey{Cluster: "us-west-1", Service: dbService}
	f.cat.SetProbed(key, map[string]catalog.Health{
		"10.1.1.1": catalog.Unhealthy,
		"10.1.1.2": catalog.Unhealthy,
		"fd01::11": catalog.Unhealthy,
	})
	f.cat.SetProbed(catalog.SetKey{Cluster: "us-west.two", Service: dbService}, map[string]catalog.Health{"10.1.2.1": catalog.Unhealthy})
	const db = "db.shop.svc.clusterset.local."
	Case{Qname: db, Qtype: mdns.TypeA, Answer: []string{db + " A 10.1.1.1", db + " A 10.1.1.2", db + " A 10.1.2.1"}}.run(t, f.server())
}

// Three endpoints have the hostname "a", and two of them share an address. The answer has that address once.
func TestEndpointNameHasNoDuplicateAddress(t *testing.T) {
	f := newFixture(t)
	const hostname, zone = "a", "a"
	first, second := host(hostname, "10.1.6.1", zone), host(hostname, "10.1.6.1", zone)
	second.ID = "second"
	second.Ports = map[string]uint16{"http": 8080}
	f.upsert("us-west", headlessSet("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "two"},
		first, second, host(hostname, "10.1.6.2", zone)))
	const name = "a.us-west-1.two.shop.svc.clusterset.local."
	Case{Qname: name, Qtype: mdns.TypeA, Answer: []string{name + " A 10.1.6.1", name + " A 10.1.6.2"}}.run(t, f.server())
}
