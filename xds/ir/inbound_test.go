package ir

import (
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

func TestUpdateInboundReusesServersOnlyIfTheyAreTheSame(t *testing.T) {
	name := catalog.ServiceName{Namespace: "shop", Name: "web"}
	ports := []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}
	setAt := func(address string) *catalog.EndpointSet {
		return &catalog.EndpointSet{Ports: ports, Endpoints: []catalog.Endpoint{{Address: netip.MustParseAddr(address)}}}
	}
	set := setAt("192.0.2.1")
	mtls := &catalog.MTLS{}
	input := func() locality.Input {
		return locality.Input{
			Service:    &catalog.Service{Name: name, Ports: ports, Backends: []catalog.Backend{{Region: "east", Set: set}}},
			Conditions: &catalog.Conditions{Region: "west", MTLS: map[string]*catalog.MTLS{name.String(): mtls}},
		}
	}
	for what, c := range map[string]struct {
		change func(*locality.Input)
		reuses bool
	}{
		"a lost region": {reuses: true, change: func(in *locality.Input) {
			in.Conditions.Reach = map[string]catalog.Reach{"east": catalog.Out}
			in.Service.Backends[0].Stale = true
			in.Service.Backends[0].Health = []catalog.Health{catalog.Unhealthy}
		}},
		"another endpoint":  {change: func(in *locality.Input) { in.Service.Backends[0].Set = setAt("192.0.2.2") }},
		"a removed port":    {change: func(in *locality.Input) { in.Service.Ports = nil }},
		"a deleted service": {change: func(in *locality.Input) { in.Service = nil }},
		"another mTLS policy": {change: func(in *locality.Input) {
			in.Conditions.MTLS[name.String()] = &catalog.MTLS{Callers: []string{"shop/cart"}}
		}},
		"an access policy": {change: func(in *locality.Input) {
			in.Conditions.Access = access.NewSet([]*access.Object{{Origin: traffic.Origin{Namespace: "shop"}}})
		}},
		"another network": {change: func(in *locality.Input) {
			in.Conditions.Topology = &catalog.Topology{Region: "west", Networks: map[string]string{"east": "gcp"}}
		}},
	} {
		v := NewView(catalog.New("west", "west"), "acme.example")
		v.updateInbound(name, input(), time.Now(), map[Topic]bool{})
		before := v.servers.Services[name]
		in := input()
		c.change(&in)
		v.updateInbound(name, in, time.Now(), map[Topic]bool{})
		got := v.servers.Services[name]
		want := serverport.ServersOf(name, in.Service, in.Conditions, v.TrustDomain, in.Conditions.Topology.Network())
		if reused := got == before; reused != c.reuses || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v with reused=%t, want %+v", what, got, reused, want)
		}
	}
}
