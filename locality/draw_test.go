package locality

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// Apportion picks at most n endpoints, from each locality in proportion to its share. want counts the picks by locality.
// Each letter is an endpoint: h healthy, u unhealthy, x draining.
func TestApportionRepresentsTheWeights(t *testing.T) {
	weighted := func(us, eu int, clusters ...string) Input {
		return world(clusters...).policy(catalog.Policy{Weights: weights("us-west", us, "eu-central", eu)})
	}
	for _, tt := range []struct {
		name string
		in   Input
		n    int
		want map[string]int
	}{
		{
			name: "by largest remainder",
			in:   weighted(90, 10, "eu-central/a hhhhhhhhh", "us-west/a hhhhhhhhh"),
			n:    8,
			want: map[string]int{"us-west/a": 7, "eu-central/a": 1}, // the exact shares are 7.2 and 0.8
		},
		{name: "never more than there are", in: world("us-west/a hhh"), n: 8, want: map[string]int{"us-west/a": 3}},
		{
			name: "smaller rather than out of proportion",
			in:   weighted(70, 30, "eu-central/a hhh", "us-west/a hhh"),
			n:    8,
			want: map[string]int{"us-west/a": 3, "eu-central/a": 1}, // us-west has only 3, which are about 70 % of 4 picks
		},
		{
			name: "a large enough share gets at least one endpoint",
			in:   weighted(80, 20, "eu-central/a hhhhh", "us-west/a h"),
			n:    8,
			want: map[string]int{"us-west/a": 1, "eu-central/a": 1}, // 20 % is more than 1/n
		},
		{name: "only serving endpoints", in: world("us-west/a huhx"), n: 8, want: map[string]int{"us-west/a": 2}},
		// Without a healthy endpoint, all endpoints get traffic (panic mode).
		{name: "all in panic", in: world("us-west/a uuu"), n: 8, want: map[string]int{"us-west/a": 3}},
		{name: "none if none are wanted", in: world("us-west/a h"), n: 0, want: map[string]int{}},
		{name: "none if there are none", in: world(), n: 8, want: map[string]int{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			res := Resolve(tt.in)
			if diff := cmp.Diff(tt.want, countByLocality(res, Apportion(res, tt.n, 1))); diff != "" {
				t.Errorf("endpoints by locality (-want +got):\n%s", diff)
			}
		})
	}
}

func countByLocality(res Resolution, picked []Endpoint) map[string]int {
	counts := map[string]int{}
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			for _, e := range picked {
				if contains(l.Endpoints, e.Endpoint) {
					counts[l.String()]++
				}
			}
		}
	}
	return counts
}

// For any resolution, Apportion picks at most n distinct serving endpoints, and the same ones for the same seed. Every locality
// with at least 1/n of the traffic is represented.
func TestApportionInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		res := Resolve(drawInput(t))
		n := rapid.IntRange(1, 12).Draw(t, "n")
		seed := rapid.Uint64().Draw(t, "seed")
		picked := Apportion(res, n, seed)
		again := Apportion(res, n, seed)
		if len(picked) > n || len(again) != len(picked) {
			t.Fatalf("picked %d and then %d endpoints, want the same number and at most %d", len(picked), len(again), n)
		}
		if (len(picked) == 0) != res.Empty() {
			t.Fatalf("picked %d endpoints, want none exactly if the resolution is empty: %s", len(picked), formatPriorities(res))
		}
		seen := map[*catalog.Endpoint]bool{}
		for i, e := range picked {
			if seen[e.Endpoint] {
				t.Errorf("%s is picked twice", e.ID)
			}
			if e.Weight == 0 {
				t.Errorf("%s is picked although it does not serve", e.ID)
			}
			if again[i].Endpoint != e.Endpoint {
				t.Errorf("the same seed picked %s and then %s", e.ID, again[i].ID)
			}
			seen[e.Endpoint] = true
		}
		for _, p := range res.Priorities {
			for _, l := range p.Localities {
				anyPicked := false
				for _, e := range l.Endpoints {
					anyPicked = anyPicked || seen[e.Endpoint]
				}
				if !anyPicked && int(l.Weight)*n >= Unit {
					t.Errorf("%s has none of %d in %s", l, n, formatPriorities(res))
				}
			}
		}
	})
}

// pod-0, pod-1 and pod-2 have the weights 2, 1 and 1. Over many seeds, a single pick follows those weights.
// Each h is a healthy endpoint.
func TestApportionSpreadsLoadByEndpointWeight(t *testing.T) {
	in := world("us-west/a hhh")
	in.Service.Backends[0].Set.Endpoints[0].Weight = 2
	res := Resolve(in)
	first := map[string]int{}
	for seed := range uint64(8000) {
		first[Apportion(res, 1, seed)[0].ID]++
	}
	if math.Abs(float64(first["pod-0"])-4000) > 250 || math.Abs(float64(first["pod-1"])-2000) > 250 {
		t.Errorf("drawn %v of 8000 times, want 4000, 2000, 2000", first)
	}
}

// A filter for odd addresses takes the role of one for an address family. Two of the four endpoints pass it.
// Each h is a healthy endpoint.
func TestApportionCanKeepToOneAddressFamily(t *testing.T) {
	res := Resolve(world("us-west/a hhhh"))
	const limit, seed = 8, 3
	odd := func(e *catalog.Endpoint) bool { return e.Address.As4()[3]%2 == 1 }
	if got := len(ApportionFunc(res, limit, seed, odd)); got != 2 {
		t.Errorf("got %d endpoints, want the 2 that are kept", got)
	}
	if got := len(ApportionFunc(res, limit, seed, func(*catalog.Endpoint) bool { return false })); got != 0 {
		t.Errorf("got %d endpoints, want none", got)
	}
}
