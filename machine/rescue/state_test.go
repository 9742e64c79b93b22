package rescue

import (
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/testcatalog"
)

func TestOnlyALossAllowsAReset(t *testing.T) {
	name := catalog.ServiceName{Namespace: "shop", Name: "web"}
	backend := func(region, address string) catalog.Backend {
		return catalog.Backend{Region: region, Health: []catalog.Health{catalog.Healthy}, Set: &catalog.EndpointSet{
			SetKey:    catalog.SetKey{Cluster: region, Service: name},
			Ports:     []catalog.Port{{Number: 80, Protocol: catalog.TCP}},
			Endpoints: []catalog.Endpoint{{ID: address, Address: netip.MustParseAddr(address), Weight: 1, Health: catalog.Healthy}},
		}}
	}
	out := map[string]catalog.Reach{"east": catalog.Out}
	around := map[string]catalog.Detour{"east": {Around: true}}
	for _, c := range []struct {
		name             string
		conditions       catalog.Conditions
		hasFailed, stale bool
		isAlone          bool
		evacuated        []string
		want             State
	}{
		{name: "healthy", want: Serving},
		{name: "a failed check", hasFailed: true, want: Left},
		{name: "evacuated", evacuated: []string{"east"}, want: Serving},
		{name: "only the replicas are lost", conditions: catalog.Conditions{Reach: map[string]catalog.Reach{"east": catalog.ControlPlaneLost}},
			stale: true, want: Serving},
		{name: "a detour", conditions: catalog.Conditions{Detours: around}, want: Detoured},
		{name: "a detour that the service cannot take", conditions: catalog.Conditions{Detours: around}, isAlone: true, want: Serving},
		{name: "the region is out", conditions: catalog.Conditions{Reach: out}, stale: true, want: Lost},
		{name: "a drill isolates the clients' region", conditions: catalog.Conditions{Reach: out, CutOff: "d1"}, stale: true, want: Serving},
	} {
		t.Run(c.name, func(t *testing.T) {
			east := backend("east", "10.2.0.1")
			east.Stale = c.stale
			if c.hasFailed {
				east.Health[0] = catalog.Unhealthy
			}
			s := &catalog.Service{Name: name, Ports: east.Set.Ports, Backends: []catalog.Backend{east}}
			s.Evacuations = testcatalog.Evacuations(c.evacuated...)
			if !c.isAlone {
				s.Backends = append(s.Backends, backend("north", "10.3.0.1"))
			}
			c.conditions.Region = "west"
			uses := UsesOf(s, &c.conditions)
			if got := uses[netip.MustParseAddrPort("10.2.0.1:80")]; len(got) != 1 || got[0].State != c.want {
				t.Errorf("expected the state %d, found %+v", c.want, got)
			}
			if other := uses[netip.MustParseAddrPort("10.3.0.1:80")]; !c.isAlone && other[0].State != Serving {
				t.Errorf("expected the other region to be left alone, found %+v", other)
			}
		})
	}
}
