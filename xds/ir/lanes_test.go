package ir

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// behindGateways puts region b into another network, behind the gateways 10.9.0.1 and up. Its
// endpoints get the slots, and slot n has the lane 20000+2n.
func behindGateways(in locality.Input, gateways int, slots ...uint8) locality.Input {
	path := catalog.Path{State: catalog.PathUp}
	for i := range gateways {
		path.Gateways = append(path.Gateways, netip.AddrFrom4([4]byte{10, 9, 0, byte(i + 1)}))
	}
	in.Conditions.Topology = &catalog.Topology{Region: "a", Networks: map[string]string{"a": "aws", "b": "gcp"}, Paths: map[string]catalog.Path{"b": path}}
	b := &in.Service.Backends[len(in.Service.Backends)-1]
	var lanes []catalog.Lane
	for i, slot := range slots {
		b.Set.Endpoints[i].Slot = slot
		target := catalog.LaneTarget{SetKey: b.Set.SetKey, Port: grpcPort.Number, Slot: slot}
		lanes = append(lanes, catalog.Lane{Number: 20000 + 2*uint16(slot), LaneTarget: target, State: catalog.LaneOpen})
	}
	b.Lanes = catalog.IndexLanes(lanes)[b.Set.SetKey]
	return in
}

func TestLanesTakeThePlaceOfRemoteEndpoints(t *testing.T) {
	for name, tt := range map[string]struct {
		in   locality.Input
		want string // priority, region, sub-zone, percent, ports
	}{
		"both networks use one address": {behindGateways(input(backend("a", 1, "hu"), backend("b", 1, "hh")), 1, 1, 2), "P0 a a-1 70% 80, P0 b b-1 30% 20002 20004"},
		"two of three gateways":         {behindGateways(input(backend("a", 1, "h"), backend("b", 2, "hh")), 3, 1, 2), "P0 a a-1 100% 80, P1 b b-2 100% 20002 20002 20004 20004"},
		"a shared slot":                 {behindGateways(input(backend("b", 2, "hhh2")), 1, 1, 1, 2, 3), "P0 b b-2 60% 20002 20004, P0 b b-2/weight-2 40% 20006"},
		"a slot in two sub-zones":       {behindGateways(input(backend("a", 1, "hu"), backend("b", 2, "h3")), 1, 1, 1), "P0 a a-1 70% 80, P0 b b-2 30% 20002"},
		"an endpoint without a lane":    {behindGateways(input(backend("b", 2, "hh")), 1, 1), "P0 b b-2 100% 20002"},
		"no gateway":                    {behindGateways(input(backend("a", 1, "hu"), backend("b", 2, "h")), 0, 1), "P0 a a-1 100% 80"},
	} {
		var found []string
		seen := map[string]bool{}
		for _, l := range assigned(tt.in) {
			text := fmt.Sprintf("P%d %s %s %g%%", l.GetPriority(), l.GetLocality().GetRegion(), l.GetLocality().GetSubZone(), float64(l.GetLoadBalancingWeight().GetValue())/1e4)
			for _, e := range l.GetLbEndpoints() {
				at := e.GetEndpoint().GetAddress().GetSocketAddress()
				address := fmt.Sprint(at.GetAddress(), ":", at.GetPortValue())
				if seen[address] || strings.HasPrefix(address, "10.9.0.") != (l.GetLocality().GetRegion() == "b") {
					t.Errorf("%s: %s is listed twice, or in the wrong region", name, address)
				}
				seen[address] = true
				text += fmt.Sprint(" ", e.GetEndpoint().GetAddress().GetSocketAddress().GetPortValue())
			}
			found = append(found, text)
		}
		if got := strings.Join(found, ", "); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestALaneHasOnePositionOnAHashRing(t *testing.T) {
	for _, gateways := range []int{1, 3} {
		in := behindGateways(input(backend("b", 2, "hh")), gateways, 4, 7)
		s := newService(in, "", trustDomain, time.Time{})
		spec := s.Clusters["checkout.shop:80"]
		spec.Settings.LoadBalancer = &traffic.LoadBalancer{ConsistentHash: &traffic.ConsistentHash{Header: "user"}}
		s.Clusters["checkout.shop:80"] = spec
		localities := s.ListEndpoints("checkout.shop:80", in, trustDomain).Out
		LabelEndpoints(localities, true, false)
		var keys []string
		for _, e := range localities[0].GetLbEndpoints() {
			all := e.GetMetadata().GetFilterMetadata()
			keys = append(keys, all["envoy.lb"].GetFields()["hash_key"].GetStringValue()+" "+all[MetadataKey].GetFields()["region"].GetStringValue())
		}
		if got, want := strings.Join(keys, ", "), "b-2/4 b, b-2/7 b"; got != want {
			t.Errorf("%d gateways: got %s, want %s", gateways, got, want)
		}
	}
}

func TestAServerIsNotMatchedByAnAddressOfAnotherNetwork(t *testing.T) {
	in := behindGateways(input(backend("a", 1, "h"), backend("b", 2, "h")), 1, 1)
	in.Conditions.MTLS = map[string]*catalog.MTLS{in.Service.Name.String(): {}}
	guard := serverport.ServersOf(in.Service.Name, in.Service, in.Conditions, trustDomain, in.Conditions.Topology.Network())
	for address, want := range map[string]bool{"10.0.1.0:80": true, "10.0.2.0:80": false} {
		if got := guard.RequiresMTLS("spiffe://"+trustDomain+"/ns/other/sa/other", netip.MustParseAddrPort(address)); got != want {
			t.Errorf("%s requires mTLS: got %v, want %v", address, got, want)
		}
	}
}

func TestALaneUsesMTLSOnlyIfAllItsEndpointsHaveSidecars(t *testing.T) {
	in := behindGateways(input(backend("b", 2, "hhhhhh")), 1, 1, 1, 2, 2, 3, 3)
	for i, account := range []string{"web", "web", "web", "", "", "web"} {
		in.Service.Backends[0].Set.Endpoints[i].Sidecar = account
	}
	list := newService(in, "", trustDomain, time.Time{}).ListEndpoints("checkout.shop:80", in, trustDomain)
	list.MarkSidecars()
	var marked []uint32
	for _, e := range list.Out[0].GetLbEndpoints() {
		if e.GetMetadata() != nil {
			marked = append(marked, e.GetEndpoint().GetAddress().GetSocketAddress().GetPortValue())
		}
	}
	if fmt.Sprint(marked) != "[20002]" {
		t.Errorf("expected only the first lane to be marked, found %v", marked)
	}
}
