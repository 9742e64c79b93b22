// Package testcatalog builds catalogs of any size for tests and benchmarks.
package testcatalog

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill/drillstore"
)

// Region is the catalog of region r, whose cluster c has so many services with so many
// endpoints each. Replica a owns their health.
func Region(tb testing.TB, services, endpoints int) *catalog.Catalog {
	tb.Helper()
	c := drillstore.NewCatalog("r", "r")
	check := &catalog.Check{Kind: catalog.CheckTCP, Interval: time.Second, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 1}
	snap := catalog.Snapshot{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 1}}
	snap.Records = append(snap.Records, catalog.Record{Cluster: &catalog.Cluster{Name: "c", HealthOwner: "a", HealthTenure: 256}})
	for i := range services {
		set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", i)}}, Source: "file", Check: check,
			Ports: []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}}}
		for j := range endpoints {
			set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint("e", j), Address: netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), byte(j)}), Weight: 1, Health: catalog.Healthy})
		}
		snap.Records = append(snap.Records, catalog.Record{Set: set})
	}
	if err := c.Reset(snap, time.Now()); err != nil {
		tb.Fatal(err)
	}
	return c
}
