package locality

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog/policy/traffic"
)

// A rule of a route sends its traffic to version v2 in cluster us-west-1 only. If v2 cannot serve there, the traffic goes to
// the service (checkout) in its other cluster, eu-central-1. Each letter is an endpoint: h healthy, u unhealthy.
func TestRuleOfOneClusterFailsOverToTheOtherClusters(t *testing.T) {
	toCanary := func(in Input) Input {
		in.Backends = []traffic.Backend{{Service: target("v2", "").Service, Cluster: "us-west-1", Port: 80, Weight: 1}}
		return in
	}
	rule := func(canary string) Input { return toCanary(twoRegions().version("v2", "us-west/a "+canary)) }
	mirror := rule("u").evacuate("us-west", fromTheStart)
	mirror.Mirror = true
	checkDestinations(t, []destinationCase{
		{
			name: "a ready backend gets everything",
			in:   rule("h"),
			want: []destination{{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "no ready endpoint",
			in:   rule("u"),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "an evacuation",
			in:   rule("h").evacuate("us-west", fromTheStart),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "a partial drill",
			in:   rule("h").drill("d", "us-west", 40), // moves 40 % away from us-west
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 40},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 60},
			},
		},
		{
			// eu-central-1 sends all of its traffic to the version primary.
			name: "the other cluster applies its own split",
			in:   rule("u").version("primary", "eu-central/b h").split("eu-central-1", "primary", 1),
			want: []destination{{Version: "primary", Cluster: "eu-central-1", Zone: "b", Percent: 100}},
		},
		{
			// The evacuation is ignored, because it would leave no endpoint.
			name: "no other cluster",
			in:   toCanary(world("us-west/a h").version("v2", "us-west/a h")).evacuate("us-west", fromTheStart),
			want: []destination{{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			// Mirrored requests are copies, so they stay with v2 although it is unhealthy and evacuated.
			name: "a mirror never reaches the service itself",
			in:   mirror,
			want: []destination{{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
	})
	// While v2 is healthy, the other cluster is already listed as the next priority.
	want := []prioritySummary{
		{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
		{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
	}
	if diff := cmp.Diff(want, prioritiesOf(Resolve(rule("h")))); diff != "" {
		t.Errorf("priorities (-want +got):\n%s", diff)
	}
}
