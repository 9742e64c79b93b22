package locality

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/must"
)

// published is like [world] for listed servers, and passes the health that their owners publish through a catalog. So d is a paused
// server. With a check, ? is one that accepts no connection. Without one, it has never answered.
func published(t *testing.T, check *catalog.Check, clusters ...string) Input {
	in := world(clusters...)
	c := catalog.New("us-west", "us-west-1")
	for _, b := range in.Service.Backends {
		b.Set.Source = catalog.SourceFile
		b.Set.Ports = []catalog.Port{{Protocol: catalog.TCP, Number: 80}}
		b.Set.Check = check
		table := &catalog.HealthTable{SetKey: b.Set.SetKey, Health: map[string]catalog.Health{}}
		for i, h := range b.Health {
			table.Health[b.Set.Endpoints[i].ID] = h
			if check == nil {
				b.Set.Endpoints[i].Health = catalog.Healthy
			}
		}
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: b.Set.Cluster}}, {Set: b.Set}, {Health: table}}
		must.OK(t, c.Reset(catalog.Snapshot{Region: b.Region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	}
	in.Service = c.Service(checkout)
	return in
}

func servingEndpoints(res Resolution) (serving []string) {
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			for _, e := range l.Endpoints {
				if l.Weight > 0 && e.Weight > 0 {
					serving = append(serving, l.Region+"/"+e.ID)
				}
			}
		}
	}
	slices.Sort(serving)
	return serving
}

var httpCheck = &catalog.Check{Kind: catalog.CheckHTTP}

func TestResolveActsOnWhatAProbeHasShown(t *testing.T) {
	checked := func(clusters ...string) Input { return published(t, httpCheck, clusters...) }
	unchecked := func(clusters ...string) Input { return published(t, nil, clusters...) }
	primary := catalog.Policy{RegionOrder: []string{"us-west", "eu-central", "asia-east"}, FixedOrder: new(true)}
	failback := catalog.Policy{Failback: &catalog.Failback{Manual: true}}
	noPanic, envoyPanic := catalog.Policy{PanicThresholdPercent: new(uint32(0))}, catalog.Policy{PanicThresholdPercent: new(uint32(50))}
	const west, west1, central, east = "us-west/pod-0", "us-west/pod-1", "eu-central/pod-0", "asia-east/pod-0"
	for _, tt := range []struct {
		name string
		in   Input
		want []string
	}{
		{"paused, beside one that serves", checked("us-west/a dh"), []string{west1}},
		{"paused, and another region serves", checked("us-west/a d", "eu-central/a h"), []string{central}},
		{"paused, and no other serves", checked("us-west/a du", "eu-central/a u").policy(noPanic), []string{west}},
		{"paused, with a fixed order", checked("us-west/a d", "eu-central/a h").policy(primary), []string{west}},
		{"paused, with a failback", checked("us-west/a d", "eu-central/a h").policy(failback), []string{west}},
		{"paused, in an active region that serves", checked("us-west/a dh", "eu-central/a h").policy(primary), []string{west1}},
		{"confirmed, with a fixed order", checked("us-west/a ?", "eu-central/a h").policy(primary), []string{central}},

		{"unproven, beside a proven one", unchecked("us-west/a ?h"), []string{west1}},
		{"unproven standby", unchecked("us-west/a u", "eu-central/a ?", "asia-east/a h"), []string{east}},
		{"unproven standby in a fixed order", unchecked("us-west/a u", "eu-central/a ?", "asia-east/a h").policy(primary), []string{east}},
		{"unproven primary", unchecked("us-west/a ?", "eu-central/a h").policy(primary), []string{west}},
		{"unproven, and the proven one has failed", unchecked("us-west/a u", "eu-central/a ?"), []string{central}},
		{"all unproven", unchecked("us-west/a ?", "eu-central/a ?").policy(noPanic), []string{west}},
		{"all unproven, and evacuated", unchecked("us-west/a ?", "eu-central/a ?").evacuate("us-west", 0), []string{central}},

		{"panic, beside one that answers", checked("us-west/a ?u?"), []string{west1}},
		{"panic, and another region answers", checked("us-west/a ??", "eu-central/a u"), []string{central}},
		{"panic, and none answers", checked("us-west/a ??"), []string{west, west1}},
		{"panic by a threshold", unchecked("us-west/a uhuu").policy(envoyPanic), []string{west1}},
	} {
		if got := servingEndpoints(Resolve(tt.in)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestPausedVersionGivesItsShareToAnother(t *testing.T) {
	in := published(t, httpCheck, "us-west/a h")
	canary := traffic.Name{Namespace: "shop", Name: "canary"}
	in.Service.Versions = map[traffic.Target]*catalog.Service{
		{Service: traffic.Name(checkout)}: published(t, httpCheck, "us-west/a h").Service,
		{Service: canary}:                 published(t, httpCheck, "us-west/a ud").Service,
	}
	in.Backends = []traffic.Backend{{Service: traffic.Name(checkout), Weight: 1}, {Service: canary, Weight: 1}}
	res := Resolve(in)
	if got := servingEndpoints(res); len(res.Versions) != 2 || !slices.Equal(got, []string{"us-west/pod-0"}) {
		t.Errorf("got %q of %d versions, want only the healthy endpoint", got, len(res.Versions))
	}
}

func TestOnlyAConfirmedFailureStartsARamp(t *testing.T) {
	for steps, wantRamp := range map[string]bool{"hdh": false, "hd?h": true} {
		var ramps SparseRamps
		var before Input
		var factors Factors
		for _, health := range steps {
			after := published(t, httpCheck, "us-west/a "+string(health), "eu-central/a h")
			if before.Service != nil { // as in a catalog, a change of health keeps the sets
				after.Conditions = before.Conditions
				for i := range after.Service.Backends {
					after.Service.Backends[i].Set = before.Service.Backends[i].Set
				}
			}
			factors, _ = ramps.Step(time.Now(), before, after)
			before = after
		}
		if (len(factors) > 0) != wantRamp {
			t.Errorf("after %s: got the ramps %v, want one: %v", steps, factors, wantRamp)
		}
	}
}
