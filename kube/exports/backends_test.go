package exports

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

// Neither Service has a ServiceExport at first. Service a is published while a route sends traffic to it (SetBackends), and is
// marked Unexported unless it also has an export.
func TestBackendIsPublishedAsUnexportedWhileARouteNamesIt(t *testing.T) {
	s := sourceWithoutInformers()
	for _, name := range []string{"a", "b"} {
		_ = s.objects.services.Add(testService(name))
		_ = s.objects.slices.Add(testSlice(name+"-1", name, podEndpoint("p1", "10.0.0.1")))
	}
	w, latest := startedWorker(s)
	defer w.batchTimer.Stop()
	type sentSet struct {
		Name       string
		Unexported bool
		Health     catalog.Health
	}
	expect := func(when string, want []sentSet) {
		t.Helper()
		w.processDirty()
		w.publish()
		var got []sentSet
		for _, set := range latest.Sets {
			got = append(got, sentSet{Name: set.Service.Name, Unexported: set.Unexported, Health: set.Endpoints[0].Health})
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("%s (-want +got):\n%s", when, diff)
		}
	}
	a, missing := catalog.ServiceName{Namespace: "shop", Name: "a"}, catalog.ServiceName{Namespace: "shop", Name: "missing"}
	expect("without a route", nil)
	s.SetBackends(map[catalog.ServiceName]struct{}{a: {}, missing: {}})
	expect("with a route", []sentSet{{Name: "a", Unexported: true, Health: catalog.Healthy}})
	if !s.Publishable(a) || s.Publishable(missing) || len(s.Exports()) != 0 {
		t.Errorf("expected only a to be publishable, and no verdict; got publishable %v and %v, and verdicts %v",
			s.Publishable(a), s.Publishable(missing), s.Exports())
	}
	put(s.objects.slices, s.dirty.sliceHandler(), testSlice("a-1", "a", podEndpoint("p1", "10.0.0.1", notReady)))
	expect("after a health change", []sentSet{{Name: "a", Unexported: true, Health: catalog.Unhealthy}})
	put(s.objects.exports, s.dirty.serviceHandler(), testExport("a"))
	expect("with an export", []sentSet{{Name: "a", Health: catalog.Unhealthy}})
	deleteObject(s.objects.exports, s.dirty.serviceHandler(), testExport("a"), seenByWatch)
	expect("after the export is deleted", []sentSet{{Name: "a", Unexported: true, Health: catalog.Unhealthy}})

	// While the ServiceExports are unreadable, the published sets stand in for them. That must not turn a into an export.
	published := latest.Sets[0]
	s.published = func(catalog.ServiceName) *catalog.EndpointSet { return published }
	s.objects.exportsListed = func() bool { return false }
	s.dirty.markService(a)
	expect("while the exports are unreadable", []sentSet{{Name: "a", Unexported: true, Health: catalog.Unhealthy}})
	s.SetBackends(nil)
	expect("after the route is deleted", nil)
	s.objects.exportsListed = func() bool { return true }
	// federator's own Service counts as exported without a ServiceExport or a route.
	s.builtin = catalog.ServiceName{Namespace: "shop", Name: "b"}
	s.dirty.markService(s.builtin)
	expect("as a Service of federator itself", []sentSet{{Name: "b", Health: catalog.Healthy}})
}

func TestMisspelledOptInIsReported(t *testing.T) {
	export := testExport("a")
	export.Annotations = map[string]string{RoutesAnnotation: "yes"}
	if _, v := derive(serviceObjects{export: export, service: testService("a")}); !v.Valid ||
		!strings.Contains(v.Message, `is "yes", expected "true" or "false"`) {
		t.Errorf("expected a valid export whose message names the wrong value, got %+v", v)
	}
}
