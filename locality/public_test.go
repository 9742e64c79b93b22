package locality

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/publiczone"
)

// public makes the service a public host name. Without a probe, an earlier release has published it.
func (in Input) public(probe publiczone.Probe) Input {
	if policy, ok := in.Conditions.Policies[in.Service.Name.String()]; ok {
		in.Conditions.Policies[catalog.DefaultPolicy] = policy
	}
	in.Service.Name.Namespace = publiczone.Namespace
	for _, b := range in.Service.Backends {
		b.Set.Source = publiczone.Source
		for i := range b.Set.Endpoints {
			b.Set.Endpoints[i].Ports = probe.Ports()
		}
	}
	return in
}

func (in Input) isolated() Input {
	in.Conditions.Isolated = true
	return in
}

func TestPublicHostNameLeadsToWorkingGateways(t *testing.T) {
	https := publiczone.Probe{Protocol: publiczone.HTTPS, Port: 443}
	two := func() Input { return world("eu-central/a h", "us-west/a h").from("eu-central/a") }
	for name, c := range map[string]struct {
		in   Input
		want string
	}{
		"one of three works":         {world("us-west/a huu").public(https), "100[us-west/a 100]"},
		"a dead one moves no client": {world("eu-central/a h", "us-west/a hu").public(https), "100[us-west/a 100] 0[eu-central/a 0]"},
		"unless the policy asks for that": {
			world("eu-central/a h", "us-west/a hu").policy(catalog.Policy{OverprovisioningPercent: 140}).public(https),
			"70[us-west/a 70] 30[eu-central/a 30]",
		},
		"none works":                          {world("us-west/a uu").public(https), "100![us-west/a 100]"},
		"its region is out":                   {two().public(https).reach("eu-central", catalog.Out), "100[~eu-central/a 100] 0[us-west/a 0]"},
		"this region is isolated":             {two().public(https).isolated(), "100[~eu-central/a 100] 0[us-west/a 0]"},
		"its region is out, and has no probe": {two().public(publiczone.Probe{}).reach("eu-central", catalog.Out), "100[us-west/a 100]"},
	} {
		if got := ladder(Resolve(c.in)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
	for letters, want := range map[string]catalog.Health{"hddd": catalog.Healthy, "duuu": catalog.Degraded} {
		for _, e := range Resolve(world("us-west/a " + letters).public(https)).Priorities[0].Localities[0].Endpoints {
			if (e.Weight > 0) != (e.Health == want) {
				t.Errorf("among %s, an endpoint that is %s has the weight %d", letters, e.Health, e.Weight)
			}
		}
	}
}

func TestFixedOrderComesBeforeTheClientsRegion(t *testing.T) {
	policy := catalog.Policy{RegionOrder: []string{"eu-central", "us-west"}, FixedOrder: true}
	for client, want := range map[string]string{
		"us-west/b":   "100[eu-central/a 100] 0[us-west/b 0] 0[us-west/a 0] 0[asia-east/a 0]",
		"asia-east/a": "100[eu-central/a 100] 0[us-west/a 0, us-west/b 0] 0[asia-east/a 0]",
	} {
		if got := ladder(Resolve(world("asia-east/a h", "eu-central/a h", "us-west/a h /b h").policy(policy).from(client))); got != want {
			t.Errorf("from %s: got %s, want %s", client, got, want)
		}
	}
	if errs := ValidatePolicy("default", catalog.Policy{FixedOrder: true}); len(errs) != 1 {
		t.Errorf("without an order: expected one error, found %v", errs)
	}
	if protocol := catalog.KindPolicy.ProtocolFor([]byte(`{"fixedOrder":true}`)); protocol != 16 {
		t.Errorf("expected protocol 16, found %d", protocol)
	}
}
