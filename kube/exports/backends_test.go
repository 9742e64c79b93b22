package exports

import (
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestABackendIsPublishedAsUnexportedWhileARouteNamesIt(t *testing.T) {
	s := bare()
	for _, name := range []string{"a", "b"} {
		_ = s.objects.services.Add(aService(name))
		_ = s.objects.slices.Add(aSlice(name+"-1", name, aPod("p1", "10.0.0.1")))
	}
	w, said := begun(s)
	defer w.batchTimer.Stop()
	expect := func(when, want string) {
		t.Helper()
		w.work()
		w.publish()
		var got []string
		for _, set := range said.Sets {
			mark := map[bool]string{true: "unexported", false: "exported"}[set.Unexported]
			got = append(got, set.Service.Name+" "+mark+" "+set.Endpoints[0].Health.String())
		}
		if strings.Join(got, ", ") != want {
			t.Fatalf("%s: got %q, want %q", when, got, want)
		}
	}
	a, missing := catalog.ServiceName{Namespace: "shop", Name: "a"}, catalog.ServiceName{Namespace: "shop", Name: "missing"}
	expect("without a route", "")
	s.SetBackends(map[catalog.ServiceName]struct{}{a: {}, missing: {}})
	expect("with a route", "a unexported healthy")
	if !s.Publishable(a) || s.Publishable(missing) || len(s.Exports()) != 0 {
		t.Errorf("got publishable %v and %v, and verdicts %v", s.Publishable(a), s.Publishable(missing), s.Exports())
	}
	put(s.objects.slices, s.dirty.sliceHandler(), aSlice("a-1", "a", aPod("p1", "10.0.0.1", being(false, false, false))))
	expect("after a health change", "a unexported unhealthy")
	put(s.objects.exports, s.dirty.serviceHandler(), anExport("a"))
	expect("with an export", "a exported unhealthy")
	take(s.objects.exports, s.dirty.serviceHandler(), anExport("a"), false)
	expect("after the export is deleted", "a unexported unhealthy")

	published := said.Sets[0]
	s.published = func(catalog.ServiceName) *catalog.EndpointSet { return published }
	s.objects.exportsListed = func() bool { return false }
	s.dirty.service(a)
	expect("while the exports are unreadable", "a unexported unhealthy")
	s.SetBackends(nil)
	expect("after the route is deleted", "")
	s.objects.exportsListed = func() bool { return true }
	s.builtin = catalog.ServiceName{Namespace: "shop", Name: "b"}
	s.dirty.service(s.builtin)
	expect("as a Service of federator itself", "b exported healthy")
}

func TestAMisspelledOptInIsReported(t *testing.T) {
	export := anExport("a")
	export.Annotations = map[string]string{RoutesAnnotation: "yes"}
	if _, v := derive(serviceObjects{export: export, service: aService("a")}); !v.Valid || !strings.Contains(v.Message, `is "yes", expected "true" or "false"`) {
		t.Errorf("got %+v", v)
	}
}
