package locality

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// One value serves all clients, and outlives changes of the demand, the health, the ramps and the conditions.
func TestDivisionsChangeNoResolution(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shared := new(Divisions)
		in := drawInput(t).withDemand(drawDemand(t, 1000))
		for range 6 {
			for _, client := range append([]string{"us-west", "asia-east"}, testClients...) {
				alone := in.from(client)
				sharing := alone
				sharing.Divisions = shared
				want, got := must.Get(json.Marshal(Resolve(alone))), must.Get(json.Marshal(Resolve(sharing)))
				if string(got) != string(want) {
					t.Fatalf("%s gets\n%s\nwant\n%s", client, got, want)
				}
			}
			switch other := drawInput(t); rapid.IntRange(0, 4).Draw(t, "change") {
			case 0:
				in = in.withDemand(drawDemand(t, 1000))
			case 1:
				in.Service.Backends = other.Service.Backends
			case 2:
				in.Ramp = other.Ramp
			case 3:
				in.Conditions = new(*in.Conditions)
				in.Conditions.Distances = other.Conditions.Distances
			case 4:
				in.Pin = rapid.SampledFrom([]string{"", "us-west"}).Draw(t, "pin")
			}
		}
	})
}

func TestDivisionsDivideOnceForAllClientsWithDemand(t *testing.T) {
	demand := rates{"region-0/z0": 500, "region-0/z1": 400, "region-1/z0": 50, "region-2/z1": 50}
	in := grid(3, 2, 3).withDemand(demand)
	in.Divisions = new(Divisions)
	for client := range demand {
		Resolve(in.from(client))
	}
	Resolve(in.from("region-0"))
	if got := in.Divisions.latest; len(got) != 1 || got[0].claims == nil {
		t.Fatalf("got the divisions %+v, want one that moves traffic", got)
	}
	for i := range 2 * maxDivisions {
		in.Service.Demand[0] = catalog.Demand{Client: in.Client, RequestsPerSecond: uint32(1 + i)}
		Resolve(in)
	}
	if got := len(in.Divisions.latest); got != maxDivisions {
		t.Errorf("%d divisions are kept, want %d", got, maxDivisions)
	}
}
