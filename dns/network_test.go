package dns

import (
	"net/netip"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

func replicaIn(region, network string) catalog.Record {
	return catalog.Record{Replica: &catalog.Replica{Name: region + "-0", Region: region, Cluster: region + "-1", Network: network}}
}

func (f *fixture) setNetwork(region, network string) { f.upsert(region, replicaIn(region, network)) }

// Once eu-central (10.2.0.0/16) is in another network, clients cannot reach its addresses, so no form of name may return them.
// shop/catalog and shop/queue run only there. A clusterset IP is local, and is still answered.
func TestAnswersOmitOtherNetworks(t *testing.T) {
	f := newFixture(t)
	queue := catalog.ServiceName{Namespace: "shop", Name: "queue"}
	f.upsert("eu-central", headlessSet("eu-central-1", dbService, host("db-9", "10.2.2.1", "a")),
		headlessSet("eu-central-1", queue, host("q", "10.2.3.1", "a")))
	s := f.server(func(c *Config) {
		c.Cluster = "us-west-1"
		c.VIPs = newVIPs(map[catalog.ServiceName]string{europeOnlyService: "10.96.0.7"})
	})
	const europeOnly, asiaClient = "catalog.shop.svc.clusterset.local.", "10.3.0.9"
	Case{Qname: europeOnly, Qtype: mdns.TypeA, Client: asiaClient, Answer: []string{europeOnly + " A 10.2.1.1"}}.run(t, s)

	f.setNetwork("eu-central", "gcp")
	s.apply(catalog.Changes{Conditions: true}, epoch)
	// An ordinary service still exists, and gets an empty answer. Endpoints, and the names of headless services, get NXDOMAIN. svc is
	// shop/checkout, which also runs in us-west (10.1.0.0/16).
	none := []string{soa}
	for _, c := range []Case{
		{Name: "address", Qname: europeOnly, Qtype: mdns.TypeA, Client: asiaClient, Ns: none},
		{Name: "SRV", Qname: europeOnly, Qtype: mdns.TypeSRV, Client: asiaClient, Ns: none},
		{Name: "active", Qname: "catalog.shop.svc.active.clusterset.local.", Qtype: mdns.TypeA, Ns: none},
		{Name: "pinned", Qname: "checkout.shop.svc.eu-central.region.clusterset.local.", Qtype: mdns.TypeA, Ns: none},
		{Name: "endpoint", Qname: "10-2-0-1." + svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: none},
		{Name: "host", Qname: "db-9.eu-central-1.db.shop.svc.clusterset.local.", Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: none},
		{Name: "cluster", Qname: "eu-central-1.db.shop.svc.clusterset.local.", Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: none},
		{Name: "headless", Qname: "queue.shop.svc.clusterset.local.", Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: none},
		{Name: "clusterset IP", Qname: europeOnly, Qtype: mdns.TypeA, Answer: []string{europeOnly + " A 10.96.0.7"}},
		{
			Name:   "a client in the other network's prefix",
			Qname:  svc,
			Qtype:  mdns.TypeA,
			Client: "10.2.0.9",
			Answer: []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"},
		},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
}

// A region in another network joins, and the server learns of its service before it learns of the new topology. Even then the
// answer must not have the unreachable address.
func TestServiceThatIsNewerThanTheConditionsHasNoRemoteAddress(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	name := catalog.ServiceName{Namespace: "shop", Name: "new"}
	// The replica of af-south is in the network gcp. apply then reports the service, but no change of the conditions.
	f.region("af-south", replicaIn("af-south", "gcp"), f.cluster("af-south-1", "10.1.0.0/16", ""),
		set("af-south-1", name, ep("10.1.0.7", "a")))
	s.apply(catalog.Changes{Services: []catalog.ServiceName{name}}, epoch)
	// The answer is empty, with only the SOA record in the authority section.
	Case{Qname: "new.shop.svc.clusterset.local.", Qtype: mdns.TypeA, Ns: []string{soa}}.run(t, s)
}

// DNS answers never lead through gateways, so the state of the path to another network does not affect them.
func TestChangeOfAPathKeepsThePreparedAnswers(t *testing.T) {
	with := func(path catalog.Path) *catalog.Conditions {
		return &catalog.Conditions{Topology: &catalog.Topology{Paths: map[string]catalog.Path{"eu-central": path}}}
	}
	up := catalog.Path{State: catalog.PathUp, Gateways: []netip.Addr{netip.MustParseAddr("10.1.0.200")}}
	// everyTable means that any answer may have changed, and networks that a region has entered or left the local network.
	if diff := diffConditions(with(up), with(catalog.Path{State: catalog.PathDown})); diff.everyTable || diff.networks {
		t.Errorf("got %+v, want no change of answers", diff)
	}
}
