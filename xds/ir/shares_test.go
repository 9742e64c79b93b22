package ir

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/testcatalog"
)

func versionName(n int) traffic.Name {
	return traffic.Name{Namespace: "shop", Name: fmt.Sprint("v", n)}
}

// withSplit adds a split of checkout's port among the versions v1, v2 and so on. cluster may be empty.
func withSplit(in locality.Input, cluster string, weights []uint32, endpoints ...[]catalog.Backend) {
	s := in.Service
	if s.Traffic == nil {
		s.Traffic, s.Versions = &traffic.Config{}, map[traffic.Target]*catalog.Service{}
	}
	split := traffic.Split{Port: 80, Cluster: cluster}
	for i, weight := range weights {
		b := traffic.Backend{Service: versionName(i + 1), Port: 80, Weight: weight, Cluster: cluster}
		split.Backends = append(split.Backends, b)
		s.Versions[b.Target()] = &catalog.Service{Name: catalog.ServiceName(b.Service), Ports: s.Ports, Backends: endpoints[i]}
	}
	s.Traffic.Splits = append(s.Traffic.Splits, split)
}

func TestEachShareFailsOverToItsOwnVersionFirst(t *testing.T) {
	for name, tt := range map[string]struct{ canary, want string }{
		"all is well":        {"h", "99%: 0 a-1@v1, 1 b-2@v1, 2 a-3@v2; 1%: 0 a-3@v2, 1 a-1@v1, 2 b-2@v1"},
		"the canary is down": {"u", "99%: 0 a-1@v1, 1 b-2@v1; 1%: 0 a-1@v1, 1 b-2@v1"},
	} {
		in := input()
		withSplit(in, "", []uint32{99, 1}, []catalog.Backend{backend("a", 1, "hh"), backend("b", 2, "h")}, []catalog.Backend{backend("a", 3, tt.canary)})
		s := newService(in, "", trustDomain, time.Time{})
		var found []string
		for _, b := range s.RulesFor(traffic.GRPC, grpcPort, "")[0].Branches {
			var localities []string
			for _, l := range s.ListEndpoints(b.Cluster, in, trustDomain).Out {
				localities = append(localities, fmt.Sprint(l.GetPriority(), " ", strings.Replace(l.GetLocality().GetSubZone(), "shop/", "", 1)))
			}
			found = append(found, fmt.Sprintf("%d%%: %s", b.Weight/(shareUnit/100), strings.Join(localities, ", ")))
		}
		if found := strings.Join(found, "; "); found != tt.want {
			t.Errorf("%s: expected %s, found %s", name, tt.want, found)
		}
	}
}

// trafficOf adds what each address of a cluster's first priority gets of a part of the traffic.
func trafficOf(l *PriorityList, part float64, into map[string]float64) {
	var total float64
	for _, group := range l.Out {
		if group.GetPriority() == 0 {
			total += float64(group.GetLoadBalancingWeight().GetValue())
		}
	}
	for _, group := range l.Out {
		for i := 0; group.GetPriority() == 0 && i < len(group.GetLbEndpoints()); i++ {
			address := group.GetLbEndpoints()[i].GetEndpoint().GetAddress().GetSocketAddress().GetAddress()
			into[address] += part * float64(group.GetLoadBalancingWeight().GetValue()) / total / float64(len(group.GetLbEndpoints()))
		}
	}
}

func TestTheSharesTogetherEqualTheResolution(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := byte(0)
		draw := func(region, cluster string) catalog.Backend {
			n++
			b := backend(region, n, rapid.StringMatching("[hhdu]{1,3}").Draw(t, "endpoints"))
			b.Set.Cluster = cluster
			return b
		}
		regions := []string{"a", "b", "c"}
		in := input(draw("a", "a"), draw("b", "b"), draw("c", "c"))
		weights := rapid.SliceOfN(rapid.SampledFrom([]uint32{0, 1, 3, 10, 1000}), 2, 3).Filter(func(w []uint32) bool { return slices.Max(w) > 0 })
		scopes := rapid.SampledFrom([][]string{{""}, {"a"}, {"a", "b"}}).Draw(t, "clusters with a split")
		for _, cluster := range scopes {
			endpoints := make([][]catalog.Backend, 3)
			for i := range endpoints {
				for _, region := range regions {
					if cluster == region || cluster == "" && rapid.Bool().Draw(t, "exported") {
						endpoints[i] = append(endpoints[i], draw(region, region))
					}
				}
			}
			withSplit(in, cluster, weights.Draw(t, "weights"), endpoints...)
		}
		if rapid.Bool().Draw(t, "evacuated") {
			in.Service.Evacuations = testcatalog.Evacuations("a")
		}
		s, off := newService(in, "", trustDomain, time.Time{}), map[string]float64{}
		trafficOf(s.ListEndpoints("checkout.shop:80", in, trustDomain), -1, off)
		branches := s.RulesFor(traffic.Envoy, grpcPort, "")[0].Branches
		for _, b := range branches {
			part := float64(b.Weight) / shareUnit
			if len(branches) == 1 {
				part = 1
			}
			trafficOf(s.ListEndpoints(b.Cluster, in, trustDomain), part, off)
		}
		for address, difference := range off {
			if math.Abs(difference) > 0.001 {
				t.Fatalf("the shares give %s %+.4f of the traffic more than the resolution", address, difference)
			}
		}
	})
}

func TestGRPCMayEjectAllButOneEndpointOfAVersion(t *testing.T) {
	for endpoints, want := range map[string]uint32{"h": 0, "hu": 0, "hh": 20, "hhhhhhhh": 50} {
		in := input()
		withSplit(in, "", []uint32{9, 1}, []catalog.Backend{backend("a", 1, endpoints)}, []catalog.Backend{backend("a", 2, "hhh")})
		in.Service.Traffic.Policy.OutlierDetection = &traffic.OutlierDetection{FailurePercentage: new(uint32(50))}
		s, name := newService(in, "", trustDomain, time.Time{}), "checkout.shop:80/split-to-v1.shop"
		if found := s.Clusters[name].EjectablePercent; found != want {
			t.Errorf("%s: expected the limit %d, found %d", endpoints, want, found)
		}
	}
}
