package exports

import (
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

func TestHeldNameIsPublishedWithItsPods(t *testing.T) {
	s := sourceWithoutInformers()
	export, web := testExport("web"), testService("web")
	export.Annotations = map[string]string{keptname.Annotation: "full"}
	web.Spec.Selector = map[string]string{"app": "web", keptname.Key: "true"}
	pods := testService(keptname.PodsService("web"))
	pods.Labels = map[string]string{keptname.PodsLabel: "web"}
	added := testSlice("web-federator-0", "web", podEndpoint("remote", "10.9.0.1"))
	added.Labels[discoveryv1.LabelManagedBy], added.Labels[keptname.Label] = managedByUs, "true"
	put(s.objects.exports, s.dirty.serviceHandler(), export)
	put(s.objects.services, s.dirty.serviceHandler(), web)
	put(s.objects.services, s.dirty.serviceHandler(), pods)
	put(s.objects.slices, s.dirty.sliceHandler(), added)
	w, last := startedWorker(s)
	if set := last.Sets[0]; set.KeptName() != catalog.KeptFull || len(set.Endpoints) > 0 {
		t.Fatalf("got %+v, want the full form, and no endpoint of another cluster", set)
	}

	listed := testSlice("web-pods-1", pods.Name, podEndpoint("local", "10.0.0.1"))
	listed.Labels[keptname.PodsLabel], listed.Labels[discoveryv1.LabelManagedBy] = "web", "endpointslice-controller.k8s.io"
	put(s.objects.slices, s.dirty.sliceHandler(), listed)
	w.processDirty()
	w.publish()
	if len(last.Sets) != 1 || len(last.Sets[0].Endpoints) != 1 || last.Sets[0].Endpoints[0].ID != "local" {
		t.Fatalf("got %+v, want only web, with its pod", last.Sets)
	}
	if got := exportOf(last.Sets[0]).Annotations[keptname.Annotation]; got != "full" {
		t.Errorf("while exports cannot be read, the form is %q", got)
	}
}
