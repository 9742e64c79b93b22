package imports

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// The pods' ports: http on the stable version and on the canary, and metrics.
const (
	stablePort  = 8080
	canaryPort  = 8081
	metricsPort = 9090
)

// allClusters makes a split apply to the whole service, and not to the endpoints of one cluster.
const allClusters = ""

// split sends a percentage of the traffic of port 80 to a canary whose endpoints listen on canaryPort.
func (s *store) split(cluster string, weight int, canary ...string) {
	stable, v2 := traffic.Name(checkout), traffic.Name{Namespace: "shop", Name: "v2"}
	version := &catalog.Service{Name: catalog.ServiceName(v2), Ports: []catalog.Port{http}}
	for _, spec := range canary {
		b := backend(spec)
		for i := range b.Set.Endpoints {
			e := &b.Set.Endpoints[i]
			address := e.Address.As4()
			address[0] = 11 // distinct from the stable pods' 10.x.x.x
			e.Address = netip.AddrFrom4(address)
			e.Ports = map[string]uint16{"http": 8081}
		}
		version.Backends = append(version.Backends, b)
	}
	own, routed := *s.in.Service, *s.in.Service
	own.Traffic, own.Versions = nil, nil
	if cluster != "" {
		own.Backends = own.Backends[:1]
	}
	routed.Versions = map[traffic.Target]*catalog.Service{
		{Service: stable, Cluster: cluster}: &own,
		{Service: v2, Cluster: cluster}:     version,
	}
	routed.Traffic = &traffic.Config{Splits: []traffic.Split{{Port: 80, Cluster: cluster, Backends: []traffic.Backend{
		{Service: stable, Cluster: cluster, Port: 80, Weight: uint32(100 - weight)},
		{Service: v2, Cluster: cluster, Port: 80, Weight: uint32(weight)},
	}}}}
	s.in.Service = &routed
}

// perPort counts the ready endpoints by the port number that kube-proxy connects to.
func (s *store) perPort() map[int32]int {
	counts := map[int32]int{}
	for _, slice := range s.in.Facts.Slices {
		for _, e := range slice.Endpoints {
			for _, p := range slice.Ports {
				counts[*p.Port] += btoi(*e.Conditions.Ready)
			}
		}
	}
	return counts
}

func healthyPods(n int) string { return "west-1@us-west/a " + healthy(n) }

// kube-proxy has no weights, so a split between two versions is expressed by how many pods of each are in the EndpointSlices.
//
// stable and canary are numbers of pods, and weight is the canary's percentage. The smaller version must not exceed its share:
// one pod beside three would get 25 %, so it is not listed for 10 %.
func TestEndpointSlicesRoundTheSmallerShareDown(t *testing.T) {
	for _, tt := range []struct{ stable, canary, weight, wantStable, wantCanary int }{
		{stable: 9, canary: 5, weight: 10, wantStable: 9, wantCanary: 1},
		{stable: 3, canary: 3, weight: 10, wantStable: 3, wantCanary: 0},
		{stable: 3, canary: 3, weight: 25, wantStable: 3, wantCanary: 1},
		{stable: 3, canary: 3, weight: 30, wantStable: 3, wantCanary: 1},
		{stable: 3, canary: 3, weight: 50, wantStable: 3, wantCanary: 3},
		{stable: 3, canary: 3, weight: 90, wantStable: 0, wantCanary: 3},
		{stable: 3, canary: 3, weight: 100, wantStable: 0, wantCanary: 3},
		// The larger version may exceed its share by two points: 11 of 12 pods are 91.7 %, and 12 of 13 would be 92.3 %.
		{stable: 20, canary: 1, weight: 10, wantStable: 11, wantCanary: 1},
		{stable: 3, canary: 0, weight: 50, wantStable: 3, wantCanary: 0},
	} {
		s := newImportingCluster(t, backend(healthyPods(tt.stable)))
		s.settle(t)
		s.split(allClusters, tt.weight, healthyPods(tt.canary))
		s.settle(t)
		if got := s.perPort(); got[stablePort] != tt.wantStable || got[canaryPort] != tt.wantCanary {
			t.Errorf("%+v: got %d stable endpoints and %d of the canary", tt, got[stablePort], got[canaryPort])
		}
	}
}

// For random numbers of pods and a canary weight of up to 50 %, the canary's fraction of the listed endpoints never exceeds its
// weight, and the stable version keeps an endpoint.
func TestSmallerVersionNeverGetsMoreThanItsShare(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		pods := func() string { return healthy(rapid.IntRange(1, 12).Draw(rt, "pods")) }
		// Both versions have pods in the zones a and b of west-1. Only the stable version also runs in west-2.
		s := newImportingCluster(t, backend(fmt.Sprintf("west-1@us-west/a %s /b %s", pods(), pods())), backend("west-2@us-west/c", pods()))
		cluster := rapid.SampledFrom([]string{allClusters, "west-1"}).Draw(rt, "cluster")
		canary := fmt.Sprintf("west-1@us-west/a %s /b %s", pods(), pods())
		for _, weight := range rapid.SliceOfN(rapid.IntRange(0, 50), 2, 2).Draw(rt, "weights") {
			s.split(cluster, weight, canary)
			s.settle(t)
			if got := s.perPort(); got[stablePort] == 0 || 100*got[canaryPort] > weight*(got[stablePort]+got[canaryPort]) {
				rt.Errorf("got %v by port for a weight of %d %%", got, weight)
			}
		}
	})
}

// EndpointSlices can only approximate a route's split, by numbers of pods. The ServiceImport reports the wanted and the achieved
// share of each version, and its Ready condition reports the difference.
func TestImportShowsTheSharesThatTheVersionsAchieve(t *testing.T) {
	s := newImportingCluster(t, backend(healthyPods(3)))
	// The route asks for 30 % on the version shop/v2. The closest match is one of its pods beside the three others: 25 %.
	const canaryPercent = 30
	s.split(allClusters, canaryPercent, exportSpec("west-2@us-west/a", healthy(2)))
	s.settle(t)
	want := `[{"locality":"us-west/a","version":"shop/checkout","wanted":70,"achieved":75},` +
		`{"locality":"us-west/a","version":"shop/v2","wanted":30,"achieved":25}]`
	if got := s.in.Facts.Import.Annotations[AnnotationShares]; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := findCondition(t, s.in.Facts.Import.Status.Conditions, "Ready").Message; !strings.Contains(got, "5 % of the traffic goes elsewhere") {
		t.Errorf("got the condition %q, want it to report an error of 5 %%", got)
	}
}

// All of http moves to a canary, and back. After every single write, both ports must still have endpoints.
func TestSplitOfOnePortNeverInterruptsAnother(t *testing.T) {
	s := newImportingCluster(t, withPorts(backend(healthyPods(2)), http, metrics))
	s.settle(t)
	plain := s.in.Service
	const canaryPercent = 100
	startSplit := func() { s.split(allClusters, canaryPercent, healthyPods(3)) }
	endSplit := func() { s.in.Service = plain }
	for _, change := range []func(){startSplit, endSplit} {
		change()
		for _, w := range Make(s.in).Writes {
			s.apply(t, w)
			if got := s.perPort(); got[metricsPort] < 2 || got[stablePort]+got[canaryPort] == 0 {
				t.Fatalf("got the ready endpoints %v by port after %s, want both for metrics and some for http",
					got, describeWrites([]Write{w}))
			}
		}
		s.settle(t)
		isSplit := s.in.Service != plain
		if got := s.perPort(); got[metricsPort] != 2 || (got[canaryPort] == 3) != isSplit {
			t.Errorf("got %v by port, want 2 for metrics, and the canary's 3 only during the split", got)
		}
	}
}

// With zone hints, a canary's share would differ from zone to zone. The slices therefore have no hints at a weight of 50 %, and
// have them at 100 %.
func TestZoneHintsAreLeftOutWhileTrafficIsDivided(t *testing.T) {
	for weight, want := range map[int]bool{50: false, 100: true} {
		s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2), inZone("b"), healthy(2)))
		s.in.Zones = map[string]int{"a": 1, "b": 1}
		s.split(allClusters, weight, exportSpec("west-1@us-west/a", healthy(2), inZone("b"), healthy(2)))
		s.settle(t)
		if got := s.in.Facts.Slices[0].Endpoints[0].Hints != nil; got != want {
			t.Errorf("at %d %%, got hints: %v, want %v", weight, got, want)
		}
	}
}

// The clusters west-1 and west-2 share a zone. With PreferLocalCluster, the importing cluster west-1 uses its own endpoints while
// they are healthy, and those of west-2 once they have failed.
func TestEndpointSlicesPreferTheOwnCluster(t *testing.T) {
	// The keys are the health of the own cluster's endpoints: both healthy, or both unhealthy.
	for own, want := range map[string]map[string]int{healthy(2): {"west-1": 2}, unhealthy(2): {"west-2": 3}} {
		s := newImportingCluster(t, backend("west-1@us-west/a", own), backend("west-2@us-west/a", healthy(3)))
		s.in.Service.Traffic = &traffic.Config{}
		s.in.Service.Traffic.Policy.LoadBalancer = &traffic.LoadBalancer{PreferLocalCluster: true}
		s.settle(t)
		if diff := cmp.Diff(want, s.readyPerCluster()); diff != "" {
			t.Errorf("ready endpoints by cluster (-want +got):\n%s", diff)
		}
	}
}
