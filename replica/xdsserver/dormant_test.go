package xdsserver

import (
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

func TestOnlyRequestedServicesAreCompiled(t *testing.T) {
	r := newReplica(t, 100, 3)
	r.shrink(1)
	r.Ramp(r.set(2).Service)
	c := r.connect("any", false)
	r.expect(c, "EDS 0", request{url: translate.EDS.URL(), names: []string{"s00000.n:80"}})
	if got := r.view.Compiled(); got != 1 {
		t.Errorf("%d services are compiled, want only the one that the client watches", got)
	}
	r.shrink(0)
	r.expect(c, "EDS 0")
}

// One view compiles every service after each change, and the other only at the end.
func TestADormantServiceCompilesToTheSameResult(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		steps := rapid.SliceOfN(rapid.IntRange(0, 17), 0, 12).Draw(rt, "steps")
		var got, want []*ir.Service
		synctest.Test(t, func(t *testing.T) {
			lazy, eager := newReplica(t, 3, 3), newReplica(t, 3, 3)
			sets := []*catalog.EndpointSet{lazy.set(0), lazy.set(1), lazy.set(2)}
			for _, step := range steps {
				eager.view.Matching([]string{ir.Wildcard})
				time.Sleep(time.Second)
				for _, r := range []*replica{lazy, eager} {
					r.change(*sets[step%3], step/3)
					r.pass(0)
				}
			}
			got, want = lazy.view.Matching([]string{ir.Wildcard}), eager.view.Matching([]string{ir.Wildcard})
		})
		if len(got) != len(want) {
			rt.Fatalf("got %d services, want %d", len(got), len(want))
		}
		for i, g := range got {
			w := want[i]
			if !reflect.DeepEqual(g.Config, w.Config) || !reflect.DeepEqual(g.Input.Service, w.Input.Service) || !reflect.DeepEqual(g.Input.Ramp, w.Input.Ramp) {
				rt.Fatalf("got %+v, want %+v", g, w)
			}
		}
	})
}

// change makes one of six kinds of changes to a service.
func (r *replica) change(set catalog.EndpointSet, kind int) {
	record := catalog.Record{Set: &set}
	switch kind {
	case 0:
		r.apply(catalog.Delta{Deletes: []catalog.RecordKey{record.Key()}})
		return
	case 1:
		r.require(set.Service.String(), "{}")
		return
	case 2, 3:
		health := map[string]catalog.Health{set.Endpoints[0].ID: []catalog.Health{catalog.Unhealthy, catalog.Healthy}[kind-2]}
		record = catalog.Record{Health: &catalog.HealthTable{SetKey: set.SetKey, Health: health}}
	case 4:
		set.Ports = []catalog.Port{{Name: "other", Protocol: catalog.TCP, Number: 81}}
	case 5:
		set.Identities = []string{fmt.Sprint("n/", set.Service.Name)}
	}
	r.put(record)
}
