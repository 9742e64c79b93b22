package dns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// In the zone "z", a service has its own name and an SRV name for each named port, and both again pinned to each of its regions.
// A headless service also has a name for each healthy endpoint.
func TestNamesListsAServicesDNSNames(t *testing.T) {
	s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: "db"}, Backends: []catalog.Backend{
		exportOf("us-west", "db", "10.0.0.1", "10.0.0.2", "fd00::"),
	}}
	s.Backends[0].Health[1] = catalog.Unhealthy
	s.Backends[0].Set.Endpoints[0].Hostname = "db-0"
	s.Ports = []catalog.Port{{Name: "sql", Protocol: catalog.TCP, Number: 5432}, {Protocol: catalog.UDP, Number: 53}}
	base := []string{"db.shop.svc.z", "_sql._tcp.db.shop.svc.z"}
	pinned := []string{"db.shop.svc.us-west.region.z", "_sql._tcp.db.shop.svc.us-west.region.z"}
	if got, want := Names(s, "z"), slices.Concat(base, pinned); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	s.Headless = true
	// us-west-0 is the cluster. An endpoint without a host name is named after its address; the 0 avoids a trailing hyphen.
	hosts := []string{"db-0.us-west-0.db.shop.svc.z", "fd00--0.us-west-0.db.shop.svc.z"}
	if got, want := Names(s, "z"), slices.Concat(base, hosts, pinned); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Two regions have 12 endpoints each. Answers lists the client's region first, and at most maxAddresses unless the service is
// headless.
func TestAnswersListsServedAddresses(t *testing.T) {
	s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: "checkout"}}
	network := map[string]string{"eu-central": "10.10.", "us-west": "10.7."}
	for _, region := range []string{"eu-central", "us-west"} {
		var addresses []string
		for i := range 12 {
			addresses = append(addresses, fmt.Sprintf("%s0.%d", network[region], i+1))
		}
		s.Backends = append(s.Backends, exportOf(region, "checkout", addresses...))
	}
	cond := &catalog.Conditions{Region: "us-west", Reach: map[string]catalog.Reach{}}
	res := locality.Resolve(locality.Input{Service: s, Conditions: cond, Client: catalog.Locality{Region: "us-west", Zone: "a"}})
	for _, c := range []struct {
		headless, known bool // known is false for a shared resolver, which gets addresses from all serving localities
		want            int
	}{
		{known: true, want: maxAddresses},
		{known: false, want: maxAddresses},
		{headless: true, known: true, want: 2 * 12}, // all endpoints of both regions
	} {
		got := Answers(res, c.headless, c.known)
		if len(got) != c.want || !strings.HasPrefix(got[0], network["us-west"]) {
			t.Errorf("%+v: expected %d answers, us-west first, found %v", c, c.want, got)
		}
	}
}

// exportOf returns a backend with healthy endpoints in the first cluster of a region.
func exportOf(region, name string, addresses ...string) catalog.Backend {
	b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: region + "-0", Service: catalog.ServiceName{Namespace: "shop", Name: name}},
	}}
	for _, a := range addresses {
		b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{
			ID:      a,
			Address: netip.MustParseAddr(a),
			Zone:    "a",
			Weight:  1,
			Health:  catalog.Healthy,
		})
		b.Health = append(b.Health, catalog.Healthy)
	}
	return b
}
