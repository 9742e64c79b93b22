package rollout

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/test/support/kindtest"
	"github.com/federator/federator/test/support/testcatalog"
)

func TestWhatBlocksOrPausesARollout(t *testing.T) {
	kindtest.Declare(t, raftprotocol.Traffic)
	drill := func(service string) func(*World) {
		return func(w *World) {
			w.Drills = []catalog.DrillView{{Drill: catalog.Drill{ID: "d", State: catalog.DrillRunning, Scope: catalog.Scope{Service: catalog.ServiceName{Namespace: "shop", Name: service}}}}}
		}
	}
	for name, tt := range map[string]struct {
		change func(*World)
		want   string
	}{
		"nothing":              {func(*World) {}, ""},
		"no new version":       {func(w *World) { w.Next = nil }, "export the new version first"},
		"a missing port":       {func(w *World) { w.Next.Ports = nil }, "has no port 80/TCP"},
		"another type":         {func(w *World) { w.Next.Headless = true }, "headless"},
		"mTLS for one version": {func(w *World) { w.Conditions.MTLS = map[string]*catalog.MTLS{"shop/checkout": {}} }, "requires mTLS on port 80"},
		"callers for one version": {func(w *World) {
			w.Conditions.MTLS = map[string]*catalog.MTLS{"shop/checkout": {Callers: []string{"a/b"}}, "shop/v2": {}}
		}, "limits its callers"},
		"a route":                    {func(w *World) { w.Routes[0].Origin.Kind = traffic.GRPCRoute }, "delete the route"},
		"a new kind of policy":       {func(w *World) { w.Routes[0].Origin.Kind = kindtest.Kind }, ""},
		"a missing gate":             {func(w *World) { w.Gates = nil }, "gate g does not exist"},
		"a closed gate":              {func(w *World) { w.Now = w.Now.Add(time.Hour) }, "gate g is closed"},
		"a drill of the service":     {drill("checkout"), "drill d is running"},
		"a drill of another service": {drill("cart"), ""},
		"an unreachable region":      {func(w *World) { w.Conditions.Reach["b"] = catalog.Silent }, "--without b"},
		"a region that was left out": {func(w *World) { w.Conditions.Reach["c"] = catalog.Out }, ""},
		"an evacuation":              {func(w *World) { w.Service.Evacuations = testcatalog.Evacuations("b") }, "region b is evacuated"},
	} {
		f, ports := newFederation(false, "v2"), []catalog.Port{{Protocol: catalog.TCP, Number: 80}}
		r := f.rollouts[0]
		r.Spec.Gates = []string{"g"}
		w := World{
			Now: f.now, Service: &catalog.Service{Ports: ports}, Next: &catalog.Service{Ports: ports}, Gates: map[string]catalog.Gate{"g": {OpenUntil: f.now.Add(time.Minute)}},
			Conditions: &catalog.Conditions{Region: "a", Reach: map[string]catalog.Reach{"a": catalog.Reachable, "b": catalog.Reachable, "c": catalog.Reachable}},
			Routes:     []traffic.Status{{Origin: traffic.Origin{Kind: traffic.TrafficPolicy}, Acceptance: traffic.Condition{Reason: traffic.Accepted}}},
		}
		tt.change(&w)
		if got := strings.Join(w.Check(r), "") + w.Disruption(r, []string{"c"}) + w.ClosedGate(r); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: expected %q, found %q", name, tt.want, got)
		}
	}
}
