package exports

import (
	"errors"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/test/support/must"
)

// publishedBefore holds published sets by service name.
type publishedBefore map[string]*catalog.EndpointSet

func (p publishedBefore) PublishedOf(name catalog.ServiceName) *catalog.EndpointSet {
	return p[name.Name]
}

// The source may not list ServiceExports at first. It keeps updating web and old, which it published earlier, and does not
// publish private. Once it may list them, it withdraws old, which has no export.
func TestSourceFollowsPublishedServicesWhenExportsAreUnreadable(t *testing.T) {
	t.Parallel()
	published := publishedBefore{}
	for _, name := range []string{"web", "old"} {
		in := serviceObjects{cluster: "west", export: testExport(name), service: testService(name), zone: zones}
		published[name], _ = derive(in)
	}
	src, start := newSourceFixture(t, func(o *Options) { o.Published = published })
	var granted atomic.Bool
	src.custom.PrependReactor("list", "serviceexports", func(clienttesting.Action) (bool, runtime.Object, error) {
		return !granted.Load(), nil, apierrors.NewForbidden(mcs.Resource("serviceexports"), "", errors.New("a permission is missing"))
	})

	// All three Services exist, but only web has a ServiceExport.
	ctx := t.Context()
	for _, name := range []string{"web", "old", "private"} {
		_, err := src.cluster.Core.CoreV1().Services("shop").Create(ctx, testService(name), metav1.CreateOptions{})
		must.OK(t, err)
		_, err = src.cluster.Core.DiscoveryV1().EndpointSlices("shop").Create(ctx,
			testSlice(name+"-1", name, podEndpoint("p1", "10.0.0.1")), metav1.CreateOptions{})
		must.OK(t, err)
	}
	_, err := src.cluster.MCS.MulticlusterV1beta1().ServiceExports("shop").Create(ctx, testExport("web"), metav1.CreateOptions{})
	must.OK(t, err)
	start()
	u := src.awaitUpdate(t, "the published services are followed", func(u source.Update) bool { return len(u.Sets) == 2 })
	// Unlisted is the source's explanation of why it cannot list all of its services.
	if !strings.Contains(u.Unlisted, "ServiceExports") || u.Err != nil {
		t.Errorf("expected a report of the unreadable exports, found %q, %v", u.Unlisted, u.Err)
	}

	// Health changes still arrive while the exports are unreadable.
	slices := src.cluster.Core.DiscoveryV1().EndpointSlices("shop")
	dead := testSlice("web-1", "web", podEndpoint("p1", "10.0.0.1"))
	dead.Endpoints[0].Conditions.Ready = new(false)
	_, err = slices.Update(ctx, dead, metav1.UpdateOptions{})
	must.OK(t, err)
	u = src.awaitUpdate(t, "the endpoint is dead", func(u source.Update) bool {
		at, ok := source.Find(u.Sets, catalog.ServiceName{Namespace: "shop", Name: "web"})
		return ok && len(u.Sets[at].Endpoints) == 1 && u.Sets[at].Endpoints[0].Health == catalog.Unhealthy
	})
	if u.Unlisted == "" || u.Sets[0].Endpoints[0].Address != netip.MustParseAddr("10.0.0.1") {
		t.Errorf("expected the endpoints and what is lacking, found %+v", u)
	}

	// The permission is granted.
	granted.Store(true)
	src.awaitUpdate(t, "only what is exported is left", func(u source.Update) bool { return u.Unlisted == "" && len(u.Sets) == 1 })
}

// While ServiceExports are unreadable, exportOf rebuilds one from the published set. That export must give the same set again.
func TestExportIsReconstructedFromPublishedSet(t *testing.T) {
	export, service := testExport("web"), testService("web")
	export.Spec.ExportedLabels = map[string]string{"team": "checkout"}
	export.Annotations = map[string]string{IdentitiesAnnotation: "web, shop/canary"}
	service.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol}
	in := serviceObjects{cluster: "west", export: export, service: service, zone: zones}
	before, _ := derive(in)
	in.export = exportOf(before)
	if after, _ := derive(in); source.Compare(before, after) != source.Same {
		t.Errorf("expected %+v, found %+v", before, after)
	}
}
