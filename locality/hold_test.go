package locality

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
)

// hold delays the failback to a locality for the clients in us-west.
func (in Input) hold(at string) Input {
	h := catalog.Hold{SeenBy: "us-west", Failure: catalog.Failure{Service: checkout, Failed: epoch, Recovered: epoch}}
	h.Locality, _ = catalog.ParseLocality(at)
	in.Service.Holds = append(in.Service.Holds, h)
	return in
}

func TestHoldExcludesALocalityExceptAsALastResort(t *testing.T) {
	demand := func(rate uint32) catalog.Policy {
		return catalog.Policy{Capacity: &catalog.Capacity{RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west/a": rate}}}
	}
	checkDestinations(t, []destinationCase{
		{"a zone", twoZones().hold("us-west/a"), "checkout us-west-1/b 100"},
		{"a region", twoZones().hold("us-west"), "checkout eu-central-1/a 100"},
		{"not for the clients of other regions", twoZones().hold("eu-central").from("eu-central"), "checkout eu-central-1/a 100"},
		{"the others have some failures", world("eu-central/a hhu", "us-west/a h").hold("us-west"), "checkout eu-central-1/a 100"},
		{"the others are down", world("eu-central/a u", "us-west/a h").hold("us-west"), "checkout us-west-1/a 100"},
		{"the others would panic", world("eu-central/a huuuu", "us-west/a h").hold("us-west"), "checkout us-west-1/a 100"},
		{"the others have room", twoRegions().policy(demand(300)).hold("us-west"), "checkout eu-central-1/a 100"},
		{"the others are full", twoRegions().policy(demand(400)).hold("us-west"), "checkout eu-central-1/a 25, checkout us-west-1/a 75"},
		{"the others are evacuated", twoRegions().hold("us-west").evacuate("eu-central", 0), "checkout us-west-1/a 100"},
		{"everything is held", twoRegions().hold("us-west").hold("eu-central"), "checkout us-west-1/a 100"},
		{"a safety rule", twoRegions().policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}).hold("us-west"), "checkout us-west-1/a 100"},
		{"a half-open breaker gets its trial", twoRegions().hold("us-west/a").breaker("us-west/a", catalog.BreakerHalfOpen).reporting(),
			"checkout eu-central-1/a 90, checkout us-west-1/a 10"},
	})
}
