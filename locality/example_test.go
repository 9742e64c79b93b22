package locality_test

import (
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// One of the two endpoints in the client's region has failed. With the default overprovisioning of 140 %, the other one
// keeps 70 % of the traffic, and the rest goes to the next region.
func ExampleResolve() {
	checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	c := catalog.New("us-west", "us-west")
	for region, endpoints := range map[string][]catalog.Endpoint{
		"us-west": {
			{ID: "a", Address: netip.MustParseAddr("10.1.0.1"), Weight: 1, Health: catalog.Healthy},
			{ID: "b", Address: netip.MustParseAddr("10.1.0.2"), Weight: 1, Health: catalog.Unhealthy},
		},
		"eu-central": {{ID: "c", Address: netip.MustParseAddr("10.2.0.1"), Weight: 1, Health: catalog.Healthy}},
	} {
		records := []catalog.Record{
			{Cluster: &catalog.Cluster{Name: region}},
			{Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region, Service: checkout}, Endpoints: endpoints}},
		}
		if err := c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			log.Fatal(err)
		}
	}

	resolution := locality.Resolve(locality.Input{
		Service:    c.Service(checkout),
		Conditions: c.Conditions(),
		Client:     catalog.Locality{Region: "us-west"},
	})
	for _, priority := range resolution.Priorities {
		for _, l := range priority.Localities {
			fmt.Printf("%s: %d of %d healthy, %d %% of the traffic\n", l.Region, l.Healthy, l.Total, 100*l.Weight/locality.Unit)
		}
	}
	// Output:
	// us-west: 1 of 2 healthy, 70 % of the traffic
	// eu-central: 1 of 1 healthy, 30 % of the traffic
}
