package ir

import (
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/testcatalog"
)

const trustDomain = "acme.example"

var (
	checkout = catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	grpcPort = catalog.Port{Name: "grpc", Protocol: catalog.TCP, Number: 80}
)

// backend is cluster REGION-N with an endpoint 10.0.N.i for each letter: healthy, degraded,
// unhealthy, or a digit for a healthy one of that weight.
func backend(region string, n byte, endpoints string) catalog.Backend {
	b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: fmt.Sprint(region, "-", n), Service: checkout}, Ports: []catalog.Port{grpcPort}}}
	for i, c := range endpoints {
		e := catalog.Endpoint{ID: fmt.Sprint(i), Address: netip.AddrFrom4([4]byte{10, 0, n, byte(i)}), Weight: 1, Health: catalog.Healthy}
		if health, ok := map[rune]catalog.Health{'h': catalog.Healthy, 'd': catalog.Degraded, 'u': catalog.Unhealthy}[c]; ok {
			e.Health = health
		} else {
			e.Weight = uint32(c - '0')
		}
		b.Set.Endpoints, b.Health = append(b.Set.Endpoints, e), append(b.Health, e.Health)
	}
	return b
}

func input(backends ...catalog.Backend) locality.Input {
	return locality.Input{
		Service:    &catalog.Service{Name: checkout, Ports: []catalog.Port{grpcPort}, Backends: backends},
		Conditions: &catalog.Conditions{Region: "a"}, Client: catalog.Locality{Region: "a"},
	}
}

func assigned(in locality.Input) []*endpointv3.LocalityLbEndpoints {
	return newService(in, "", trustDomain, time.Time{}).ListEndpoints("checkout.shop:80", in, trustDomain).Out
}

func TestWhatHasAShareIsPriorityZeroAndBackupsFollow(t *testing.T) {
	with := func(change func(*locality.Input)) locality.Input {
		in := input(backend("a", 1, "hh"), backend("b", 2, "h"))
		change(&in)
		return in
	}
	for name, tt := range map[string]struct {
		in   locality.Input
		want string // priority, sub-zone, percent, endpoints
	}{
		"all is well":                {input(backend("a", 1, "hh"), backend("b", 2, "h"), backend("c", 3, "h")), "P0 a-1 100% 2, P1 b-2 100% 1, P2 c-3 100% 1"},
		"half spills 30 %":           {input(backend("a", 1, "hu"), backend("b", 2, "h"), backend("c", 3, "h")), "P0 a-1 70% 1, P0 b-2 30% 1, P1 c-3 100% 1"},
		"the dead leave no gap":      {input(backend("a", 1, "h"), backend("b", 2, "u"), backend("c", 3, "h")), "P0 a-1 100% 1, P1 c-3 100% 1"},
		"panic takes all":            {input(backend("a", 1, "uuu"), backend("b", 2, "u")), "P0 a-1 75% 3, P0 b-2 25% 1"},
		"weights":                    {input(backend("a", 1, "hh8")), "P0 a-1 20% 2, P0 a-1/weight-8 80% 1"},
		"degraded":                   {input(backend("a", 1, "hd")), "P0 a-1 70% 1, P0 a-1/degraded 30% 1"},
		"one address twice":          {input(backend("a", 1, "h"), backend("b", 1, "h"), backend("c", 3, "h")), "P0 a-1 100% 1, P1 c-3 100% 1"},
		"a cluster without the port": {with(func(in *locality.Input) { in.Service.Backends[0].Set.Ports = nil }), "P0 b-2 100% 1"},
		"a cluster without identities": {with(func(in *locality.Input) {
			in.Conditions.MTLS = map[string]*catalog.MTLS{"shop/checkout": {}}
			in.Service.Backends[0].Set.Identities = []string{"spiffe://other.example/ns/shop/sa/checkout"}
			in.Service.Backends[1].Set.Identities = []string{"shop/checkout"}
		}), "P0 b-2 100% 1"},
		"a drill takes a tenth": {with(func(in *locality.Input) {
			in.Conditions.Drills = []catalog.DrillInForce{{Scope: catalog.Scope{Region: "a"}, Share: 100_000}}
		}), "P0 a-1 90% 2, P0 b-2 10% 1"},
		"an evacuated region is no backup": {with(func(in *locality.Input) {
			in.Service.Evacuations = testcatalog.Evacuations("a")
		}), "P0 b-2 100% 1"},
	} {
		var found []string
		for _, l := range assigned(tt.in) {
			found = append(found, fmt.Sprintf("P%d %s %g%% %d", l.GetPriority(), l.GetLocality().GetSubZone(), float64(l.GetLoadBalancingWeight().GetValue())/1e4, len(l.GetLbEndpoints())))
		}
		if strings.Join(found, ", ") != tt.want {
			t.Errorf("%s: expected %s, found %s", name, tt.want, strings.Join(found, ", "))
		}
	}
}

func anyInput(t *rapid.T) locality.Input {
	in := input()
	zone := rapid.SampledFrom([]string{"", "x", "y"})
	for n, region := range []string{"a", "a", "b", "c"} {
		b := backend(region, byte(n), rapid.StringMatching(`[hdu39]{0,6}`).Draw(t, "endpoints"))
		for i := range b.Set.Endpoints {
			b.Set.Endpoints[i].Zone = zone.Draw(t, "zone")
		}
		in.Service.Backends = append(in.Service.Backends, b)
	}
	part := rapid.Uint32Range(1, locality.Unit)
	in.Client.Zone, in.Service.Headless = zone.Draw(t, "client"), rapid.Bool().Draw(t, "headless")
	in.Ramp = locality.Factors{{Region: "a", Zone: "x"}: part.Draw(t, "ramp")}
	scope := rapid.SampledFrom([]catalog.Scope{{Region: "z"}, {Region: "a"}, {Region: "a", Zone: "x"}, {Region: "a", Cluster: "a-1"}})
	in.Conditions.Drills = []catalog.DrillInForce{{Scope: scope.Draw(t, "scope"), Share: part.Draw(t, "share")}}
	weights := rapid.SampledFrom([]map[string]uint32{nil, {"a": 1, "b": 3}, {"a/x": 0, "a/y": 5}})
	in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"default": {Weights: weights.Draw(t, "weights")}})
	return in
}

// A client chooses a locality of priority 0 by weight, and then goes round its endpoints.
func TestClientsGiveEachEndpointTheShareThatResolveTells(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := anyInput(t)
		off := map[string]float64{}
		resolution := locality.Resolve(in)
		for _, p := range resolution.Priorities {
			for _, l := range p.Localities {
				total := 0.0
				for _, e := range l.Endpoints {
					total += float64(e.Weight)
				}
				for _, e := range l.Endpoints {
					off[e.Address.String()] = float64(l.Weight) * float64(e.Weight) / max(1, total)
				}
			}
		}
		for _, l := range assigned(in) {
			for _, e := range l.GetLbEndpoints() {
				if l.GetPriority() == 0 && !resolution.Empty() {
					off[e.GetEndpoint().GetAddress().GetSocketAddress().GetAddress()] -= float64(l.GetLoadBalancingWeight().GetValue()) / float64(len(l.GetLbEndpoints()))
				}
			}
		}
		for address, ppm := range off {
			if math.Abs(ppm) > 1 {
				t.Fatalf("%s: expected the share of the resolution, found it off by %.0f in a million", address, ppm)
			}
		}
	})
}
