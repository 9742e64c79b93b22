package locality

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
)

// public makes the service a public host name, whose endpoints are ingress gateways. An empty probe is what earlier releases
// publish.
func (in Input) public(probe publiczone.Probe) Input {
	if policy, ok := in.Conditions.Policies.Lookup(in.Service.Name.String()); ok {
		in.Conditions.Policies.Set(catalog.DefaultPolicy, policy)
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

// The endpoints of a public host name are ingress gateways. While one works, failed ones cause neither panic mode nor, by
// default, spill-over. The replica in us-west probes gateways itself, so they keep serving when their region is unreachable.
// Each letter is an endpoint: h healthy, u unhealthy.
func TestPublicHostNameLeadsToWorkingGateways(t *testing.T) {
	https := publiczone.Probe{Protocol: publiczone.HTTPS, Port: 443}
	two := func() Input { return world("eu-central/a h", "us-west/a h").from("eu-central/a") }
	for name, c := range map[string]struct {
		in   Input
		want []prioritySummary
	}{
		"one of three works": {
			in:   world("us-west/a huu").public(https),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
		},
		"a dead one moves no client": {
			in: world("eu-central/a h", "us-west/a hu").public(https),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		"a dead gateway moves clients if the policy sets overprovisioning": {
			in: world("eu-central/a h", "us-west/a hu").policy(catalog.Policy{OverprovisioningPercent: 140}).public(https),
			want: []prioritySummary{
				// Half of the gateways of us-west are healthy, and 50 % × 1.4 = 70 %.
				{Load: 70, Localities: []localityShare{{At: "us-west/a", Percent: 70}}},
				{Load: 30, Localities: []localityShare{{At: "eu-central/a", Percent: 30}}},
			},
		},
		"none works": {
			in:   world("us-west/a uu").public(https),
			want: []prioritySummary{{Load: 100, Panic: true, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
		},
		"its region is out": {
			in: two().public(https).reach("eu-central", catalog.Out),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100, Stale: true}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}}},
			},
		},
		"this region is isolated": {
			in: two().public(https).isolated(),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100, Stale: true}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}}},
			},
		},
		"its region is out, and has no probe": {
			in:   two().public(publiczone.Probe{}).reach("eu-central", catalog.Out),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
		},
	} {
		if diff := cmp.Diff(c.want, prioritiesOf(Resolve(c.in))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	// Only the gateways with the best health get traffic.
	for letters, want := range map[string]catalog.Health{"hddd": catalog.Healthy, "duuu": catalog.Degraded} {
		for _, e := range Resolve(world("us-west/a " + letters).public(https)).Priorities[0].Localities[0].Endpoints {
			if (e.Weight > 0) != (e.Health == want) {
				t.Errorf("among %s, an endpoint that is %s has the weight %d", letters, e.Health, e.Weight)
			}
		}
	}
}

// With fixedOrder, every client goes to the first region of regionOrder, even if its own region is healthy. The keys are the
// clients' localities. Each h is a healthy endpoint.
func TestFixedOrderComesBeforeTheClientsRegion(t *testing.T) {
	policy := catalog.Policy{RegionOrder: []string{"eu-central", "us-west"}, FixedOrder: new(true)}
	// In the client's own region, its zone ranks above the other zone. The zones of any other region share a priority.
	for client, want := range map[string][]prioritySummary{
		"us-west/b": {
			{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}},
			{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
			{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}}},
			{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
		},
		"asia-east/a": {
			{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}},
			{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}, {At: "us-west/b", Percent: 0}}},
			{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
		},
	} {
		in := world("asia-east/a h", "eu-central/a h", "us-west/a h /b h").policy(policy).from(client)
		if diff := cmp.Diff(want, prioritiesOf(Resolve(in))); diff != "" {
			t.Errorf("from %s (-want +got):\n%s", client, diff)
		}
	}
	if errs := ValidatePolicy("default", catalog.Policy{FixedOrder: new(true)}); len(errs) != 1 {
		t.Errorf("without an order: expected one error, found %v", errs)
	}
	// Protocol 16 introduced fixedOrder.
	if protocol := catalog.KindPolicy.ProtocolFor([]byte(`{"fixedOrder":true}`)); protocol != 16 {
		t.Errorf("expected protocol 16, found %d", protocol)
	}
}
