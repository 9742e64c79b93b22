package locality

import (
	"testing"

	"github.com/federator/federator/internal/policy/traffic"
)

func TestRuleOfOneClusterFailsOverToTheOtherClusters(t *testing.T) {
	toCanary := func(in Input) Input {
		in.Backends = []traffic.Backend{{Service: target("v2", "").Service, Cluster: "us-west-1", Port: 80, Weight: 1}}
		return in
	}
	rule := func(canary string) Input { return toCanary(twoRegions().version("v2", "us-west/a "+canary)) }
	mirror := rule("u").evacuate("us-west", 0)
	mirror.Mirror = true
	checkDestinations(t, []destinationCase{
		{"a ready backend gets everything", rule("h"), "v2 us-west-1/a 100"},
		{"no ready endpoint", rule("u"), "checkout eu-central-1/a 100"},
		{"an evacuation", rule("h").evacuate("us-west", 0), "checkout eu-central-1/a 100"},
		{"a partial drill", rule("h").drill("d", "us-west", 40), "checkout eu-central-1/a 40, v2 us-west-1/a 60"},
		{"the other cluster applies its own split", rule("u").version("primary", "eu-central/b h").split("eu-central-1", "primary", 1), "primary eu-central-1/b 100"},
		{"no other cluster", toCanary(world("us-west/a h").version("v2", "us-west/a h")).evacuate("us-west", 0), "v2 us-west-1/a 100"},
		{"a mirror never reaches the service itself", mirror, "v2 us-west-1/a 100"},
	})
	if got, want := ladder(Resolve(rule("h"))), "100[us-west/a 100] 0[eu-central/a 0]"; got != want {
		t.Errorf("got %s, want the other cluster on standby: %s", got, want)
	}
}
