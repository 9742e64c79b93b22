package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog/policy/traffic"
)

var canaryName = ServiceName{"shop", "canary"}

// The values for the unexported parameter of namedSet.
const (
	asExported   = false
	asUnexported = true
)

// namedSet returns a cluster's set of a service, with the endpoint "a" and port 80.
func namedSet(cluster string, name ServiceName, unexported bool, identities ...string) Record {
	s := set(cluster, "a")
	s.Service = name
	s.Unexported = unexported
	s.Identities = identities
	return Record{Set: s}
}

// jsonRecord returns the first generation of an object that the region west wrote.
func jsonRecord(kind, name string, spec any) Record {
	data, _ := json.Marshal(spec)
	return Record{
		Object: &Object{ObjectKey: ObjectKey{ObjectKind(kind), name}, Version: ObjectVersion{Generation: 1, Region: "west"}, Spec: data},
	}
}

// federationWide is the cluster of a route that applies in all clusters.
const federationWide = ""

// routeRecord sends a service's requests to a backend. With a cluster it is that cluster's local route.
func routeRecord(cluster string, parent, backend ServiceName) Record {
	route := traffic.Route{
		Parents: []traffic.Parent{{Service: traffic.Name(parent)}},
		Rules: []traffic.RouteRule{{
			Action: traffic.Action{Backends: []traffic.Backend{{Service: traffic.Name(backend), Port: 80, Weight: 1}}},
		}},
	}
	if cluster == "" {
		return jsonRecord(traffic.HTTPRoute.StoredAs(), parent.String(), route)
	}
	return jsonRecord(traffic.HTTPRoute.StoredFromClusterAs(), cluster+"/"+parent.String(), traffic.FromCluster[traffic.Route]{Spec: route})
}

// Cluster w1 publishes shop/canary only as the backend of its route for shop/checkout. Clients cannot look the backend up, so the export
// rule against shop/canary does not apply. It serves with checkout's identity instead of its own, and its health still reaches clients.
func TestUnexportedBackendInheritsParentIdentities(t *testing.T) {
	c := New("west", "west")
	_ = resetWest(c, firstSeq,
		Record{Cluster: &Cluster{Name: "w1"}},
		namedSet("w1", checkout, asExported, "shop/checkout"),
		namedSet("w1", canaryName, asUnexported, "shop/other"), // the last argument is the identity
		routeRecord("w1", checkout, canaryName),
		ruleObject("none", 1, "west", []string{"shop/canary"}, []string{})) // allows no cluster
	if c.Service(canaryName) != nil || len(c.Services()) != 1 || len(c.Refusals()) != 0 {
		t.Errorf("an unexported set must be neither a service nor a refused export: %v, %v", c.Services(), c.Refusals())
	}
	if n := len(c.Published("west", "w1")); n != 2 {
		t.Errorf("its owner must see both sets to check their health, and sees %d", n)
	}
	target := traffic.Target{Service: traffic.Name(canaryName), Cluster: "w1"}
	before := c.Service(checkout)
	if got := before.Versions[target].Backends[0].Set.Identities; !slices.Equal(got, []string{"shop/checkout"}) {
		t.Errorf("got identities %v, want those of the parent", got)
	}
	// "a" is the only endpoint of the set.
	failure := HealthChange{Service: canaryName, Endpoint: "a", Health: Unhealthy, Version: HealthVersion{Epoch: 1, Tenure: 256, Seq: 1}}
	c.ApplyHealth(HealthDelta{Cluster: "w1", Changes: []HealthChange{failure}}, t0)
	after := c.Service(checkout)
	if after.Versions[target].Backends[0].Health[0] != Unhealthy || after.Traffic != before.Traffic {
		t.Error("a backend's health must reach its parent, and leave the configuration as it is")
	}
}

// A route sends shop/checkout to shop/canary, which only w2 has, unexported. w2 does not export checkout, so it must not get its traffic.
func TestUnexportedBackendNeedsItsClusterToExportTheParent(t *testing.T) {
	c := New("west", "west")
	_ = resetWest(c, firstSeq, namedSet("w1", checkout, asExported), namedSet("w2", canaryName, asUnexported),
		routeRecord(federationWide, checkout, canaryName))
	if got := c.TrafficStatuses()[0].Backends.Reason; got != traffic.BackendNotFound || len(c.Service(checkout).Versions) != 0 {
		t.Errorf("cluster w2 took the traffic of a service that it does not export: %s", got)
	}
}

// Fifty services already route to shop/canary. A new route from shop/checkout to the same backend must not rebuild them.
func TestRouteChangeRebuildsOnlyItsParent(t *testing.T) {
	c := New("west", "west")
	records := []Record{namedSet("w1", checkout, asExported), namedSet("w1", canaryName, asExported)}
	for i := range 50 {
		name := ServiceName{"shop", fmt.Sprint("s", i)}
		records = append(records, namedSet("w1", name, asExported), routeRecord(federationWide, name, canaryName))
	}
	_ = resetWest(c, firstSeq, records...)
	w := c.Watch()
	defer w.Close()
	w.Take()
	_ = c.Apply(Delta{
		Region:  "west",
		Version: Version{Epoch: 1, Seq: 2},
		Upserts: []Record{routeRecord(federationWide, checkout, canaryName)},
	}, t0)
	if got := w.Take().Services; !slices.Equal(got, []ServiceName{checkout}) {
		t.Errorf("got changes of %v, want only %v", got, checkout)
	}
}

// Random deltas add and delete services, routes and policies from a pool. After each delta, the incrementally updated catalog must have
// the same services and statuses as a new catalog that loads the current records in one snapshot.
func TestRoutesDependOnlyOnTheCurrentRecords(t *testing.T) {
	remote := ServiceName{"other", "api"}
	policyOn := func(name, kind string) Record {
		return jsonRecord("trafficpolicy", "shop/"+name, traffic.Policy{
			TargetRefs: []traffic.TargetRef{{Kind: kind, Name: "checkout"}},
			Settings:   traffic.Settings{Timeouts: &traffic.Timeouts{Request: new(traffic.Duration(time.Second))}},
		})
	}
	pool := []Record{
		// These are the services of the clusters w1 and w2. A last string is the identity of the servers.
		namedSet("w1", checkout, asExported), namedSet("w2", checkout, asExported, "shop/checkout"), namedSet("w1", remote, asExported),
		namedSet("w1", canaryName, asUnexported), namedSet("w1", canaryName, asExported), namedSet("w2", canaryName, asExported, "shop/canary"),
		// Each route leads from checkout to a backend.
		routeRecord(federationWide, checkout, canaryName), routeRecord(federationWide, checkout, remote),
		routeRecord("w1", checkout, canaryName), routeRecord("w2", checkout, checkout),
		policyOn("p", "Service"), policyOn("p", "HTTPRoute"), jsonRecord("httproute", "shop/broken", 1),
		jsonRecord("referencegrant", "other/g", traffic.Grant{
			From: []traffic.GrantFrom{{Kind: traffic.HTTPRoute, Namespace: "shop"}},
			To:   []traffic.GrantTo{{}},
		}),
		jsonRecord("mtls", checkout.String(), MTLS{}), jsonRecord("mtls", canaryName.String(), MTLS{}),
		// These two versions of an export rule each let only one cluster export the services.
		ruleObject("r", 1, "west", []string{"shop/canary"}, []string{"w2"}), ruleObject("r", 1, "west", []string{"shop/*"}, []string{"w1"}),
	}
	rapid.Check(t, func(t *rapid.T) {
		c, current := New("west", "west"), map[RecordKey]Record{}
		_ = resetWest(c, firstSeq)
		for i, pick := range rapid.SliceOfN(rapid.IntRange(0, len(pool)-1), 20, 60).Draw(t, "records") {
			r, d := pool[pick], Delta{Region: "west", Version: Version{Epoch: 1, Seq: uint64(i + 2)}}
			// Each write of an object needs a newer version.
			if r.Object != nil {
				o := *r.Object
				o.Version.Generation = d.Version.Seq
				r.Object = &o
			}
			if rapid.IntRange(0, 3).Draw(t, "action") == 3 { // one delta in four is a deletion
				d.Deletes = []RecordKey{r.Key()}
				delete(current, r.Key())
			} else {
				d.Upserts = []Record{r}
				current[r.Key()] = r
			}
			if err := c.Apply(d, t0); err != nil {
				t.Fatal(err)
			}
			fresh := New("west", "west")
			_ = resetWest(fresh, firstSeq, slices.Collect(maps.Values(current))...)
			if diff := cmp.Diff(fresh.TrafficStatuses(), c.TrafficStatuses()); diff != "" {
				t.Fatal(diff)
			}
			if want, got := fresh.Services(), c.Services(); !reflect.DeepEqual(want, got) {
				t.Fatalf("got services %+v, want %+v", got, want)
			}
		}
	})
}
