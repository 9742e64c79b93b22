package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/catalog/policy/traffic"
)

func endpointIDs(s *Service) (ids []string) {
	for _, b := range s.Backends {
		for _, e := range b.Set.Endpoints {
			ids = append(ids, b.Set.Cluster+"/"+e.ID)
		}
	}
	return ids
}

// Cluster w1 has the endpoints a (10.0.0.1) and b (host name "second"), and w2 has another a. A maintenance entry hides the endpoint
// that it selects from clients. Published, which feeds the health checks, still lists that endpoint.
func TestMaintenanceWithholdsOnlyWhatItSelects(t *testing.T) {
	all := []string{"w1/a", "w1/b", "w2/a"}
	for name, tt := range map[string]struct {
		spec maintenance.Spec
		want []string
	}{
		"an address":           {maintenance.Spec{Cluster: "w1", Endpoint: "10.0.0.1"}, []string{"w1/b", "w2/a"}},
		"a mapped address":     {maintenance.Spec{Cluster: "w1", Endpoint: "::ffff:10.0.0.1"}, []string{"w1/b", "w2/a"}},
		"an ID":                {maintenance.Spec{Cluster: "w2", Endpoint: "a", Service: checkout.String()}, []string{"w1/a", "w1/b"}},
		"a host name":          {maintenance.Spec{Cluster: "w1", Endpoint: "second"}, []string{"w1/a", "w2/a"}},
		"another service":      {maintenance.Spec{Cluster: "w1", Endpoint: "a", Service: "shop/other"}, all},
		"no endpoint":          {maintenance.Spec{Cluster: "w1"}, all},
		"no cluster":           {maintenance.Spec{Endpoint: "a"}, all},
		"one that has expired": {maintenance.Spec{Cluster: "w1", Endpoint: "a", Until: t0}, all},
	} {
		c, first := New("west", "west"), set("w1", "a", "b")
		first.Endpoints[1].Hostname = "second"
		// This sets the catalog's time to t0. An entry without Until does not expire.
		_ = resetWest(c, firstSeq, Record{Set: first}, Record{Set: set("w2", "a")}, jsonRecord(maintenance.StoredAs, "m", tt.spec))
		if got := endpointIDs(c.Service(checkout)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: clients get %v, want %v", name, got, tt.want)
		}
		if own := c.Published("west", "w1"); len(own[0].Set.Endpoints) != 2 {
			t.Errorf("%s: the health owner gets %v, want all endpoints", name, own[0].Set.Endpoints)
		}
	}
}

// checkout routes to a canary service, whose only endpoint is in maintenance for an hour. Until then the route has no endpoint.
// The expiry brings it back, and changes those two services but not shop/other.
func TestMaintenanceOfABackendReachesItsRoutesAndEnds(t *testing.T) {
	c, until := New("west", "west"), t0.Add(time.Hour)
	records := []Record{
		namedSet("w1", checkout, asExported),
		namedSet("w1", canaryName, asExported),
		routeRecord(federationWide, checkout, canaryName),
	}
	other := namedSet("w1", ServiceName{Namespace: "shop", Name: "other"}, asExported)
	entry := jsonRecord(maintenance.StoredAs, "m", maintenance.Spec{
		Cluster:  "w1",
		Endpoint: "a",
		Service:  canaryName.String(),
		Until:    until,
	})
	_ = resetWest(c, firstSeq, append(records, other, entry)...)
	routedEndpoints := func() []string {
		return endpointIDs(c.Service(checkout).Versions[traffic.Target{Service: traffic.Name(canaryName)}])
	}

	// A second before the maintenance ends.
	c.Advance(until.Add(-time.Second))
	c.SetSigners(nil) // reads all objects again
	if got := routedEndpoints(); got != nil {
		t.Errorf("the route leads to %v, want no endpoint", got)
	}

	// The maintenance ends.
	w := c.Watch()
	defer w.Close()
	w.Take()
	c.Advance(until)
	if changed := w.Take().Services; len(routedEndpoints()) != 1 || len(changed) != 2 {
		t.Errorf("the route leads to %v after changes of %v, want the expiry to change the backend and its parent",
			routedEndpoints(), changed)
	}
}
