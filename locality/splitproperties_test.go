package locality

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// refShares returns the shares that the reference gives to the localities of one version.
func refShares(in Input, backends []catalog.Backend) (map[string]float64, bool) {
	in.Service = withBackends(in.Service, backends)
	ref, ok, _ := refResolve(in)
	shares := map[string]float64{}
	for _, level := range ref.levels {
		for _, at := range level.zones {
			if ok {
				shares[at.at.String()], _ = at.share.Float64()
			}
		}
	}
	return shares, ok
}

// Under a split between checkout and the canary v2, a version's locality gets the share that the reference implementation gives
// it without a split, times the version's achieved share.
func TestASplitIsTheWeightedSumOfTheReferenceResolutions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		weight := rapid.IntRange(1, 99).Draw(t, "weight")
		in := drawInput(t).versionOf("v2", drawInput(t).Service.Backends).split(allClusters, "checkout", 100-weight, "v2", weight)
		// Give v2 the same ramp factors as checkout.
		for at, factor := range maps.Clone(in.Ramp) {
			at.Zone += rampSuffix(checkout, target("v2", ""))
			in.Ramp[at] = factor
		}
		res := Resolve(in)
		checkMerged(t, in, res)
		got := endpointShares(res, func(l *Locality, e *Endpoint) string { return versionName(e) + " " + l.String() })
		var alone [2]Resolution // checkout and v2, each resolved without the split
		for i, v := range res.Versions {
			backends := in.Service.Versions[target(v.Service.Name, "")].Backends
			one := in
			one.Service = withBackends(in.Service, backends)
			alone[i] = Resolve(one)
			if alone[i].Panic && !res.Panic { // the other version has shown that the checks work; noworse_test.go covers that
				continue
			}
			want, referenceCoversInput := refShares(in, backends)
			splitApplies := res.Unsplit == ""
			for at, share := range want {
				key := v.Service.Name + " " + at
				share := share * float64(v.Achieved) / Unit
				if referenceCoversInput && splitApplies && math.Abs(got[key]-share) > 5e-4 { // allows for rounding
					t.Errorf("%s gets %f, want %f", key, got[key], share)
				}
			}
		}
		// Configured is the share that the weights ask for, and Achieved the share that the canary gets.
		canary := res.Versions[1]
		if alone[0].ready() && canary.Achieved > canary.Configured {
			t.Errorf("the canary's share rose although the stable version is ready: %v", canary)
		}
		// A canary that could serve only by ignoring an exclusion, such as an evacuation, may lose its share.
		if alone[0].ready() && alone[1].ready() && len(alone[1].Ignored) == 0 && canary.Achieved != canary.Configured {
			t.Errorf("the canary lost traffic without a reason: %v", canary)
		}
	})
}

// Each cluster with an available endpoint gets a split of its own, with random weights. Its share of all traffic must stay the
// same.
func TestSplitOfAClusterMovesNoTrafficBetweenClusters(t *testing.T) {
	byCluster := func(_ *Locality, e *Endpoint) string { return e.Cluster }
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		want := endpointShares(Resolve(in), byCluster)
		in = in.versionOf("v2", drawInput(t).Service.Backends)
		for _, b := range in.Service.Backends {
			weight := rapid.IntRange(0, 99).Draw(t, "weight")
			if hasAvailable(b) {
				// The arguments of split are the cluster, and pairs of a backend and its weight.
				in = in.split(b.Set.Cluster, "checkout", 100-weight, "v2", weight)
			}
		}
		res := Resolve(in)
		checkMerged(t, in, res)
		got := endpointShares(res, byCluster)
		for cluster := range want {
			if math.Abs(got[cluster]-want[cluster]) > 5e-4 { // allows for the rounding of integer weights
				t.Errorf("cluster %s gets %f, and %f without splits", cluster, got[cluster], want[cluster])
			}
		}
	})
}

// If a service sends traffic to some endpoint, or to a ready one, it must still do so after random splits and breakers are
// added.
func TestSplitsAndBreakersNeverEmptyAService(t *testing.T) {
	states := []catalog.BreakerState{catalog.BreakerOpen, catalog.BreakerProbing, catalog.BreakerHalfOpen}
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t).versionOf("v2", drawInput(t).Service.Backends).versionOf("v3", drawInput(t).Service.Backends)
		in = in.preferring(rapid.SampledFrom([]string{"", "us-west-1", "us-west-2"}).Draw(t, "cluster"))
		before := Resolve(in)
		for _, cluster := range rapid.SampledFrom([][]string{nil, {""}, {"us-west-1"}, {"us-west-2", "eu-central-1"}}).Draw(t, "splits") {
			// The arguments of split are the cluster, and pairs of a backend and its weight. The cluster "" means all clusters.
			in = in.split(cluster, "checkout", rapid.IntRange(0, 2).Draw(t, "own"), "v2", rapid.IntRange(0, 2).Draw(t, "v2"), "v3", 1)
		}
		for _, at := range []string{"us-west", "us-west/a", "eu-central", "asia-east/b"} {
			if rapid.Bool().Draw(t, at) {
				in = in.breaker(at, rapid.SampledFrom(states).Draw(t, "state"))
			}
		}
		in.Reporting = rapid.Bool().Draw(t, "reporting") // whether the client sends load reports
		in.Port = rapid.SampledFrom([]uint16{0, 80}).Draw(t, "port")
		res := Resolve(in)
		checkMerged(t, in, res)
		Safety(in) // must not panic
		lostAllEndpoints := res.Empty() && !before.Empty()
		lostReadyEndpoints := !res.ready() && before.ready()
		if lostAllEndpoints || lostReadyEndpoints {
			t.Errorf("got %s, and %s without splits and breakers", formatPriorities(res), formatPriorities(before))
		}
	})
}

// checkMerged checks what xDS clients require of a resolution with versions. Each endpoint must occur once, and all endpoints
// of one locality, cluster and version must be in one group.
func checkMerged(t *rapid.T, in Input, res Resolution) {
	var load, share uint32
	seen := map[string]bool{}
	for _, p := range res.Priorities {
		load += p.Load
		if len(p.Localities) == 0 {
			t.Errorf("a priority is empty: %s", formatPriorities(res))
		}
		for _, l := range p.Localities {
			share += l.Weight
			var keys []string
			for _, e := range l.Endpoints {
				keys = append(keys, e.Cluster+" "+e.Address.String())
				keys = lists.AppendNew(keys, fmt.Sprint(l.Locality, e.Cluster, versionName(&e)))
			}
			for _, key := range keys {
				if seen[key] {
					t.Errorf("%s occurs twice", key)
				}
				seen[key] = true
			}
			if l.Weight > 0 && !slices.ContainsFunc(l.Endpoints, func(e Endpoint) bool { return e.Weight > 0 }) {
				t.Errorf("%s has traffic but no endpoint for it", l)
			}
		}
	}
	if len(res.Priorities) > 0 && load != 100 || !res.Empty() && share != Unit {
		t.Errorf("loads sum to %d and shares to %d: %s", load, share, formatPriorities(res))
	}
	if again := Resolve(in); !reflect.DeepEqual(res, again) || !reflect.DeepEqual(Explain(res), Explain(again)) {
		t.Errorf("resolved again: %s, was %s", formatPriorities(again), formatPriorities(res))
	}
}
