package exports

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	corefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	mcsfake "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned/fake"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/source"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// sourceFixture is a source with real informers and a fake client. Package kube tests the connection to an API server.
type sourceFixture struct {
	*Source
	cluster *kube.Cluster
	custom  *mcsfake.Clientset
	link    *fakeLink
	metrics *prometheus.Registry
	updates chan source.Update
}

// newSourceFixture starts a source; its informers start with the returned function.
func newSourceFixture(t *testing.T, change ...func(*Options)) (*sourceFixture, func()) {
	t.Helper()
	core, custom := corefake.NewSimpleClientset(), mcsfake.NewSimpleClientset()
	src := &sourceFixture{
		cluster: &kube.Cluster{Core: core, MCS: custom}, custom: custom,
		link: newFakeLink(), metrics: prometheus.NewRegistry(), updates: make(chan source.Update, 64),
	}
	src.cluster.CoreInformers, src.cluster.MCSInformers = kube.Informers(core, custom)
	var err error
	o := Options{Cluster: src.cluster, Link: src.link, Name: "west", Log: slog.New(slog.DiscardHandler), Metrics: src.metrics}
	for _, f := range change {
		f(&o)
	}
	src.Source, err = New(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait() })
	wg.Go(func() {
		if err := src.Run(ctx, func(u source.Update) { src.updates <- u }); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	return src, func() { wg.Go(func() { src.cluster.Run(ctx.Done()) }) }
}

// awaitUpdate waits for an update that satisfies a condition.
func (src *sourceFixture) awaitUpdate(t *testing.T, what string, is func(source.Update) bool) source.Update {
	t.Helper()
	deadline := time.After(time.Minute)
	for {
		select {
		case u := <-src.updates:
			if is(u) {
				return u
			}
		case <-deadline:
			t.Fatalf("no update in a minute in which %s", what)
		}
	}
}

// awaitExportWatch waits until the exports are watched. Unlike an API server, the fake client loses objects that are created
// between a list and the next watch.
func (src *sourceFixture) awaitExportWatch(t *testing.T) {
	t.Helper()
	await.True(t, time.Minute, "a watch of the exports", func() bool {
		return slices.ContainsFunc(src.custom.Actions(), func(a clienttesting.Action) bool { return a.Matches("watch", "serviceexports") })
	})
}

// awaitVerdictChange waits for a change of the verdicts.
func awaitVerdictChange(t *testing.T, changed <-chan struct{}) {
	t.Helper()
	select {
	case <-changed:
	case <-time.After(time.Minute):
		t.Fatal("the verdicts did not change in a minute")
	}
}

// Before its informers have synced, the source sends only connection errors. Afterwards it sends exactly one update.
func TestSourceWaitsForInformerSync(t *testing.T) {
	src, startInformers := newSourceFixture(t)
	errOutage := errors.New("the API server knows no serviceexports")
	src.link.set(t0, errOutage) // the connection to the API server has been failing since t0
	src.awaitUpdate(t, "the error is reported", func(u source.Update) bool { return u.Err == errOutage && u.StaleSince.Equal(t0) })
	src.link.set(time.Time{}, nil) // it works again
	startInformers()
	u := src.awaitUpdate(t, "the empty cluster is published", func(u source.Update) bool { return u.Err == nil })
	if len(u.Sets) != 0 || len(src.updates) != 0 {
		t.Errorf("expected one update without sets, found %+v, and %d more", u, len(src.updates))
	}
}

// The source reads the networks of the cluster's clients from its Nodes. While it may not list them, it still publishes the
// services, and sets Unplaced to say that the networks are unknown. It recovers without a restart when the right is granted.
func TestSourcePublishesDespiteUnreadableNodes(t *testing.T) {
	t.Parallel()
	src, startInformers := newSourceFixture(t)
	var granted atomic.Bool
	src.cluster.Core.(*corefake.Clientset).PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
		refuse := !granted.Load() // if false, the fake client ignores this error and lists the nodes
		return refuse, nil, apierrors.NewForbidden(corev1.Resource("nodes"), "", errors.New("a permission is missing"))
	})
	ctx := t.Context()
	_, err := src.cluster.MCS.MulticlusterV1beta1().ServiceExports("shop").Create(ctx, testExport("web"), metav1.CreateOptions{})
	must.OK(t, err)
	_, err = src.cluster.Core.CoreV1().Services("shop").Create(ctx, testService("web"), metav1.CreateOptions{})
	must.OK(t, err)
	startInformers()
	u := src.awaitUpdate(t, "the service is exported", func(u source.Update) bool { return len(u.Sets) == 1 })
	if !u.Unplaced {
		t.Errorf("expected the networks to be unknown, found %v", u.Prefixes)
	}
	granted.Store(true)
	src.awaitUpdate(t, "the networks are known", func(u source.Update) bool { return len(u.Sets) == 1 && !u.Unplaced })
}

// The source follows one service through its life: an export without a Service, the Service and a pod, the pod's termination, a
// slice that moves to another Service, and the deletions.
func TestSourceFollowsExportHealthChangeAndWithdrawal(t *testing.T) {
	src, startInformers := newSourceFixture(t)
	startInformers()
	src.awaitUpdate(t, "the empty cluster is published", func(u source.Update) bool { return true })
	src.awaitExportWatch(t)
	ctx := t.Context()
	exports := src.cluster.MCS.MulticlusterV1beta1().ServiceExports("shop")
	services := src.cluster.Core.CoreV1().Services("shop")
	endpoints := src.cluster.Core.DiscoveryV1().EndpointSlices("shop")

	// A verdict says whether a ServiceExport is valid. Changed signals that a verdict has changed.
	changed := src.Changed()
	_, err := exports.Create(ctx, testExport("web"), metav1.CreateOptions{})
	must.OK(t, err)
	awaitVerdictChange(t, changed)
	if v := src.Exports(); len(v) != 1 || v[0].Valid || v[0].Reason != "NoService" {
		t.Fatalf("expected one invalid verdict with the reason NoService, found %+v", v)
	}
	if v, ok := src.Verdict(catalog.ServiceName{Namespace: "shop", Name: "web"}); !ok || v.Reason != "NoService" {
		t.Fatalf("expected the reason NoService, found %+v", v)
	}

	// The Service and its pod appear.
	_, err = services.Create(ctx, testService("web"), metav1.CreateOptions{})
	must.OK(t, err)
	_, err = endpoints.Create(ctx, testSlice("web-1", "web", podEndpoint("p1", "10.0.0.1")), metav1.CreateOptions{})
	must.OK(t, err)
	src.awaitUpdate(t, "the service has an endpoint", func(u source.Update) bool {
		return len(u.Sets) == 1 && len(u.Sets[0].Endpoints) == 1
	})
	// The metrics are federator_kube_exports and federator_kube_export_endpoints.
	if families, err := src.metrics.Gather(); err != nil || len(families) != 2 {
		t.Errorf("expected two metrics, found %v, %v", families, err)
	}

	// The pod terminates.
	_, err = endpoints.Update(ctx, testSlice("web-1", "web", podEndpoint("p1", "10.0.0.1", terminatingButServing)),
		metav1.UpdateOptions{})
	must.OK(t, err)
	src.awaitUpdate(t, "the endpoint drains", func(u source.Update) bool {
		return len(u.Sets) == 1 && u.Sets[0].Endpoints[0].Health == catalog.Draining
	})

	// The slice moves to the Service "elsewhere".
	_, err = endpoints.Update(ctx, testSlice("web-1", "elsewhere", podEndpoint("p1", "10.0.0.1")), metav1.UpdateOptions{})
	must.OK(t, err)
	src.awaitUpdate(t, "the slice has left the service", func(u source.Update) bool {
		return len(u.Sets) == 1 && len(u.Sets[0].Endpoints) == 0
	})

	// Deleting the Service withdraws the set, and deleting the export removes its verdict.
	must.OK(t, services.Delete(ctx, "web", metav1.DeleteOptions{}))
	src.awaitUpdate(t, "the service is gone", func(u source.Update) bool { return len(u.Sets) == 0 && u.Err == nil })
	must.OK(t, exports.Delete(ctx, "web", metav1.DeleteOptions{}))
	for changed := src.Changed(); len(src.Exports()) > 0; changed = src.Changed() {
		awaitVerdictChange(t, changed)
	}
}
