package dns

import (
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/federation/catalog"
)

func withHealth(e catalog.Endpoint, h catalog.Health) catalog.Endpoint {
	e.Health = h
	return e
}

// unready adds three headless services. The source reports no endpoint of "mute" as ready, and one of the four of "part".
// All endpoints of "sick" fail their health checks.
func (f *fixture) unready() {
	name := func(s string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: s} }
	down, leaving := catalog.Unhealthy, catalog.Draining
	sick := set("us-west-1", name("sick"), true, withHealth(host("a", "10.1.5.1", "a"), catalog.Unknown),
		withHealth(host("b", "10.1.5.2", "a"), catalog.Unknown), withHealth(host("c", "10.1.5.3", "b"), leaving))
	sick.Set.Check = &catalog.Check{Kind: catalog.CheckTCP}
	f.upsert("us-west",
		set("us-west-1", name("mute"), true, withHealth(host("a", "10.1.3.1", "a"), down), withHealth(host("b", "10.1.3.2", "b"), leaving)),
		set("us-west-1", name("part"), true, host("a", "10.1.4.1", "a"), withHealth(host("b", "10.1.4.2", "a"), down),
			withHealth(host("c", "10.1.4.3", "a"), down)),
		sick, catalog.Record{Health: &catalog.HealthTable{
			SetKey: sick.Set.SetKey,
			Health: map[string]catalog.Health{"10.1.5.1": down, "10.1.5.2": down},
		}},
	)
	f.upsert("eu-central", set("eu-central-1", name("part"), true, withHealth(host("a", "10.2.4.1", "a"), down)))
}

func TestHeadlessAnswersContainOnlyReadyEndpoints(t *testing.T) {
	f := newFixture(t)
	f.unready()
	s := f.server()
	const mute, part, sick = "mute.shop.svc.clusterset.local.", "part.shop.svc.clusterset.local.", "sick.shop.svc.clusterset.local."
	none := func(name, qname string, qtype uint16) Case {
		return Case{Name: name, Qname: qname, Qtype: qtype, Rcode: mdns.RcodeNameError, Ns: []string{soa}}
	}
	for _, c := range []Case{
		none("MCS 2.4 none is ready: the service does not exist", mute, mdns.TypeA),
		none("none is ready: no AAAA name", mute, mdns.TypeAAAA),
		none("none is ready: no port names", "_dns._udp."+mute, mdns.TypeSRV),
		none("none is ready: no endpoint names", "a.us-west-1."+mute, mdns.TypeA),
		none("none is ready: no cluster names", "us-west-1."+mute, mdns.TypeA),
		none("none is ready: no pinned name", "mute.shop.svc.us-west.region.clusterset.local.", mdns.TypeA),
		{Name: "few are ready: those alone are answered", Qname: part, Qtype: mdns.TypeA, Answer: []string{part + " A 10.1.4.1"}},
		{Name: "SRV lists only ready endpoints", Qname: "_dns._udp." + part, Qtype: mdns.TypeSRV, Change: edns(1232),
			Answer: []string{"_dns._udp." + part + " SRV 0 10000 53 a.us-west-1." + part}, Extra: []string{"a.us-west-1." + part + " A 10.1.4.1"}},
		none("an unready endpoint has no name", "b.us-west-1."+part, mdns.TypeA),
		none("a cluster without a ready one has none", "a.eu-central-1."+part, mdns.TypeA),
		{
			Name:   "all fail their health checks: panic mode answers with all but the draining one",
			Qname:  sick,
			Qtype:  mdns.TypeA,
			Answer: []string{sick + " A 10.1.5.1", sick + " A 10.1.5.2"},
		},
		{Name: "names exist in panic mode", Qname: "b.us-west-1." + sick, Qtype: mdns.TypeA, Answer: []string{"b.us-west-1." + sick + " A 10.1.5.2"}},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
	f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "mute"}, true, host("a", "10.1.3.1", "a")))
	s.apply(catalog.Changes{All: true}, epoch)
	Case{Qname: mute, Qtype: mdns.TypeA, Answer: []string{mute + " A 10.1.3.1"}}.run(t, s)
}

// The source reports all endpoints as ready, and only this replica's probes fail. Panic mode then answers with all of them.
func TestHeadlessServiceSurvivesFailedProbes(t *testing.T) {
	f := newFixture(t)
	key := catalog.SetKey{Cluster: "us-west-1", Service: dbService}
	f.cat.SetProbed(key, map[string]catalog.Health{"10.1.1.1": catalog.Unhealthy, "10.1.1.2": catalog.Unhealthy, "fd01::11": catalog.Unhealthy})
	f.cat.SetProbed(catalog.SetKey{Cluster: "us-west.two", Service: dbService}, map[string]catalog.Health{"10.1.2.1": catalog.Unhealthy})
	const db = "db.shop.svc.clusterset.local."
	Case{Qname: db, Qtype: mdns.TypeA, Answer: []string{db + " A 10.1.1.1", db + " A 10.1.1.2", db + " A 10.1.2.1"}}.run(t, f.server())
}

// Two endpoints share one address.
func TestEndpointNameHasNoDuplicateAddress(t *testing.T) {
	f := newFixture(t)
	first, second := host("a", "10.1.6.1", "a"), host("a", "10.1.6.1", "a")
	second.ID, second.Ports = "second", map[string]uint16{"http": 8080}
	f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "two"}, true, first, second, host("a", "10.1.6.2", "a")))
	const name = "a.us-west-1.two.shop.svc.clusterset.local."
	Case{Qname: name, Qtype: mdns.TypeA, Answer: []string{name + " A 10.1.6.1", name + " A 10.1.6.2"}}.run(t, f.server())
}
