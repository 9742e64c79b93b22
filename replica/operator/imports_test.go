package operator

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/must"
)

// Only the client at 10.2.9.9 is inside the cluster. It gets the clusterset IP and an explanation; the others get an endpoint.
func TestResolveTellsAClientInTheClusterItsClustersetIP(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	f.server.Self.Region, f.server.Self.Cluster = "eu-central", "eu-1" // whose network is 10.2.0.0/16
	f.rewire()
	f.server.Explainer.VIPs = func(name catalog.ServiceName) []netip.Addr {
		if name.Name != "checkout" {
			return nil
		}
		return []netip.Addr{netip.MustParseAddr("10.96.0.7")}
	}
	// 10.2.0.1 is the fixture's first endpoint in eu-central, the replica's own region.
	for address, want := range map[string]string{"10.2.9.9": "10.96.0.7", "192.0.2.1": "10.2.0.1", "": "10.2.0.1"} {
		r, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/checkout", ClientAddress: address})
		must.OK(f.t, err)
		if got := r.GetDnsAnswers(); len(got) == 0 || got[0] != want {
			t.Errorf("client %q: expected the first answer %s, found %v", address, want, got)
		}
		inCluster := address == "10.2.9.9"
		explainsIP := strings.Contains(strings.Join(r.GetExplanation(), "\n"), "clients in cluster eu-1 with its clusterset IP 10.96.0.7")
		locatedHere := strings.Contains(r.GetFromReason(), "of this cluster")
		if explainsIP != inCluster || locatedHere != inCluster {
			t.Errorf("client %q: expected the texts to mention this cluster only for a client inside it, found %v", address, r)
		}
	}
}

// Resolve must apply the same ramp as DNS. Otherwise the two would differ for minutes while capacity recovers.
func TestResolveAppliesRampOfDNS(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	recovering := catalog.Locality{Region: "eu-central", Zone: "a"}

	// shares returns how much traffic of clients in eu-central stays there and how much leaves, and the reason for the first.
	shares := func() (home, away uint32, why string) {
		r, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/checkout", From: "eu-central"})
		must.OK(f.t, err)
		for _, p := range r.GetPriorities() {
			for _, l := range p.GetLocalities() {
				if l.GetRegion() != "eu-central" {
					away += l.GetShareBp()
					continue
				}
				home += l.GetShareBp() // basis points: 10,000 are all traffic
				why = l.GetReason()
			}
		}
		return home, away, why
	}
	if home, away, why := shares(); home != 10_000 || away != 0 {
		t.Fatalf("at first: expected all of the traffic to stay, found %d and %d, %q", home, away, why)
	}
	// The zone counts with a tenth of its capacity. Overprovisioning lets it keep somewhat more than a tenth of the traffic.
	f.server.Explainer.Ramp = func(catalog.ServiceName) locality.Factors { return locality.Factors{recovering: locality.Unit / 10} }
	if home, away, why := shares(); home == 0 || home > 2_000 || away < 8_000 || !strings.Contains(why, "returning: 10 %") {
		t.Errorf("at 10 %% of its capacity: expected eu-central to keep some traffic, but at most a fifth, found %d and %d, %q", home,
			away, why)
	}
}
