package exports

import (
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestBackendIsPublishedAsUnexportedWhileARouteNamesIt(t *testing.T) {
	s := sourceWithoutInformers()
	for _, name := range []string{"a", "b"} {
		_ = s.objects.services.Add(testService(name))
		_ = s.objects.slices.Add(testSlice(name+"-1", name, podEndpoint("p1", "10.0.0.1")))
	}
	w, updates := startedWorker(s)
	defer w.batchTimer.Stop()
	expect := func(when, want string) {
		t.Helper()
		w.work()
		w.publish()
		var got []string
		for _, set := range updates.Sets {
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
	put(s.objects.slices, s.dirty.sliceHandler(), testSlice("a-1", "a", podEndpoint("p1", "10.0.0.1", withConditions(false, false, false))))
	expect("after a health change", "a unexported unhealthy")
	put(s.objects.exports, s.dirty.serviceHandler(), testExport("a"))
	expect("with an export", "a exported unhealthy")
	deleteObject(s.objects.exports, s.dirty.serviceHandler(), testExport("a"), false)
	expect("after the export is deleted", "a unexported unhealthy")

	published := updates.Sets[0]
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

func TestMisspelledOptInIsReported(t *testing.T) {
	export := testExport("a")
	export.Annotations = map[string]string{RoutesAnnotation: "yes"}
	if _, v := derive(serviceObjects{export: export, service: testService("a")}); !v.Valid || !strings.Contains(v.Message, `is "yes", expected "true" or "false"`) {
		t.Errorf("got %+v", v)
	}
}
