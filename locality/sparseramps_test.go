package locality

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/test/support/testcatalog"
)

var rampedName = catalog.ServiceName{Namespace: "shop", Name: "ramped"}

// randomBackends returns a copy of a list in which one cluster has changed, come or gone.
func randomBackends(r *rand.Rand, list []catalog.Backend, service catalog.ServiceName) []catalog.Backend {
	n := r.IntN(6)
	b := catalog.Backend{
		Region: fmt.Sprint("r", n/2),
		Set:    &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: fmt.Sprint("c", n), Service: service}},
	}
	for range 3 {
		b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{Zone: fmt.Sprint("z", r.IntN(3)), Weight: 1, Slot: uint8(1 + r.IntN(2))})
	}
	b.Set.Ports = []catalog.Port{webPort}
	list = slices.Clone(list)
	i := slices.IndexFunc(list, func(other catalog.Backend) bool { return other.Set.Cluster >= b.Set.Cluster })
	if i < 0 {
		i = len(list)
	} else if list[i].Set.Cluster == b.Set.Cluster {
		if r.IntN(2) == 0 {
			b.Set = list[i].Set
		}
		if list = slices.Delete(list, i, i+1); len(list) > 0 && r.IntN(4) == 0 {
			return list
		}
	}
	for range b.Set.Endpoints {
		b.Health = append(b.Health, []catalog.Health{catalog.Healthy, catalog.Healthy, catalog.Unhealthy}[r.IntN(3)])
	}
	b.Lanes = lanesTo(b.Set, 20000, webPort.Number, []uint8{1, 2}[:r.IntN(3)]...)
	return slices.Insert(list, i, b)
}

func randomRampConditions(r *rand.Rand) *catalog.Conditions {
	c, region := &catalog.Conditions{Region: "r0"}, fmt.Sprint("r", r.IntN(3))
	switch r.IntN(12) {
	case 0:
		c.Reach = map[string]catalog.Reach{region: catalog.Out}
	case 1:
		c.Isolated = true
	case 3:
		c.Policies = persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: {Weights: map[string]uint32{region: 0}}})
	case 4:
		c.Policies = persistent.Of(map[string]catalog.Policy{rampedName.String(): {FailoverRegions: []string{region}}})
	case 5:
		c.Policies = persistent.Of(map[string]catalog.Policy{
			rampedName.String(): {Ramp: new(catalog.Duration(time.Duration(r.IntN(3)) * time.Second))},
		})
	case 6, 7, 8:
		c.Topology = &catalog.Topology{
			Region:   "r0",
			Networks: map[string]string{"r0": "a", "r1": "b", "r2": "b"},
			Paths:    map[string]catalog.Path{},
		}
		for _, remote := range []string{"r1", "r2"} {
			c.Topology.Paths[remote] = []catalog.Path{pathUp, pathUp, pathUp, pathDown, noGateway}[r.IntN(5)]
		}
	}
	return c
}

// randomRampInput returns the input after at most one random change: to the conditions, to the endpoints, versions or breakers
// of the service, or its creation or deletion.
func randomRampInput(r *rand.Rand, in Input) Input {
	if in.Service == nil {
		in.Service = &catalog.Service{Name: rampedName, Ports: []catalog.Port{webPort}, Backends: randomBackends(r, nil, rampedName)}
		return in
	}
	s, version := *in.Service, traffic.Target{Service: traffic.Name{Namespace: "shop", Name: "next"}}
	switch r.IntN(20) {
	case 0, 1, 2:
		return in
	case 3, 4, 5:
		in.Conditions = randomRampConditions(r)
		return in
	case 6:
		if r.IntN(3) == 0 {
			return Input{Conditions: in.Conditions}
		}
		s.Versions = nil
	case 7, 8, 9:
		var backends []catalog.Backend
		if old := s.Versions[version]; old != nil {
			backends = old.Backends
		}
		s.Versions = map[traffic.Target]*catalog.Service{
			version: {Backends: randomBackends(r, backends, catalog.ServiceName(version.Service))},
		}
	case 10:
		s.Breakers = nil
		if r.IntN(3) == 0 {
			s.Breakers = map[string]*catalog.BreakerDecision{"r0": {Breakers: []catalog.Breaker{{
				Locality: catalog.Locality{Region: "r1"},
				State:    catalog.BreakerOpen,
			}}}}
		}
	case 13:
		s.Evacuations = nil
		if r.IntN(3) == 0 {
			s.Evacuations = testcatalog.Evacuations(fmt.Sprint("r", r.IntN(3)))
		}
	case 11:
		s.Backends = randomBackends(r, s.Backends, catalog.ServiceName(version.Service)) // as after a rollout
	case 12:
		s.Headless = r.IntN(4) == 0
	default:
		s.Backends = randomBackends(r, s.Backends, rampedName)
	}
	in.Service = &s
	return in
}

// SparseRamps is an optimization of Ramps that keeps state only while a locality ramps up. Over a long sequence of random
// changes to one service, both must return the same factors and the same time for the next step.
func TestSparseRampsEqualRamps(t *testing.T) {
	r, now := rand.New(rand.NewPCG(1, 2)), time.Unix(1, 0)
	var plain Ramps
	var sparse SparseRamps
	before := Input{Conditions: &catalog.Conditions{Region: "r0"}}
	for step := range 10_000 {
		after := randomRampInput(r, before)
		now = now.Add(time.Duration(r.IntN(3000)) * time.Millisecond)
		want, wantNext := plain.Step(now, after)
		if after.Service == nil {
			plain.Drop(rampedName)
		}
		got, next := sparse.Step(now, before, after)
		if !maps.Equal(got, want) || !next.Equal(wantNext) {
			t.Fatalf("step %d: factors %v until %v, want %v until %v", step, got, next, want, wantNext)
		}
		if len(got) == 0 && len(sparse.services) > 0 {
			t.Fatalf("step %d: state is kept although nothing ramps", step)
		}
		before = after
	}
}
