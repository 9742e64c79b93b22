//go:build e2e && linux

package imports

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/await"
)

// realFixture is a writer on a real API server.
type realFixture struct {
	t       *testing.T
	cluster *controlplane.Cluster
	world   *fakeFederation
	vips    *VIPs
	metrics *prometheus.Registry
	writer  *Writer
	stop    func()
}

func (r *realFixture) start(name string) {
	r.t.Helper()
	c, err := kube.New(r.cluster.Config)
	if err != nil {
		r.t.Fatal(err)
	}
	r.metrics = prometheus.NewRegistry()
	r.writer, err = New(Config{
		Kube: c, Catalog: r.world.Catalog, Cluster: "west-1", Region: "us-west", Replica: name, Namespace: "federator-system",
		Federation: func() string { return "acme" },
		Logger:     slog.New(slog.DiscardHandler), Metrics: r.metrics,
		Verdict: func(catalog.ServiceName) *Verdict { return &Verdict{Valid: true} },
	})
	if err != nil {
		r.t.Fatal(err)
	}
	if r.vips, err = NewVIPs(c); err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	group.Go(func() { c.Run(ctx.Done()) })
	group.Go(func() { _ = r.writer.Run(ctx) })
	r.stop = sync.OnceFunc(func() { cancel(); group.Wait() })
	r.t.Cleanup(r.stop)
}

// pollUntil waits for a condition, and reports the last state if it times out.
func (r *realFixture) pollUntil(what string, ok func() (found any, yes bool)) {
	r.t.Helper()
	begun := time.Now()
	await.Until(r.t, 2*time.Minute, what, func() error {
		if found, yes := ok(); !yes {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
	r.t.Logf("%s: after %v", what, time.Since(begun).Round(time.Millisecond))
}

// ready returns the source cluster of every ready endpoint.
func (r *realFixture) ready() (any, []string) {
	list, err := r.cluster.Clients.Core.DiscoveryV1().EndpointSlices("shop").List(context.Background(),
		metav1.ListOptions{LabelSelector: LabelImport + "=checkout"})
	if err != nil {
		return err, nil
	}
	out := []string{}
	for _, s := range list.Items {
		for _, e := range s.Endpoints {
			if *e.Conditions.Ready {
				out = append(out, s.Labels[mcsv1beta1.LabelSourceCluster])
			}
		}
	}
	slices.Sort(out)
	return out, out
}

// awaitEndpointsFrom waits for the ready endpoints. want has the source cluster of each.
func (r *realFixture) awaitEndpointsFrom(what string, want ...string) {
	r.t.Helper()
	r.pollUntil(what, func() (any, bool) {
		found, got := r.ready()
		return found, got != nil && slices.Equal(got, want)
	})
}

func (r *realFixture) writes() float64 { return r.metric("federator_kube_import_writes_total") }

// metric is the sum of a metric of the writer.
func (r *realFixture) metric(name string) float64 {
	families, err := r.metrics.Gather()
	if err != nil {
		r.t.Fatal(err)
	}
	sum := 0.0
	for _, f := range families {
		if f.GetName() == name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// awaitIdle waits until nothing has been written for longer than a step of a ramp takes.
func (r *realFixture) awaitIdle() {
	r.t.Helper()
	last, since := r.writes(), time.Now()
	r.pollUntil("nothing to be written", func() (any, bool) {
		if now := r.writes(); now != last {
			last, since = now, time.Now()
		}
		return last, time.Since(since) > 2*rampPause
	})
}

// A writer in cluster west-1 imports shop/checkout on a real API server. The subtests run in order, and share that import.
func TestImportsOnARealAPIServer(t *testing.T) {
	w := controlplane.Need(t, controlplane.Options{Clusters: []string{"us-west"}})
	ctx := context.Background()
	r := &realFixture{t: t, cluster: w.Cluster("us-west"), world: newFakeFederation()}
	core, mcs := r.cluster.Clients.Core, r.cluster.Clients.MCS.MulticlusterV1beta1()
	for _, ns := range []string{"shop", "federator-system"} {
		if _, err := core.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: ns}}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	export := &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}}
	if _, err := mcs.ServiceExports("shop").Create(ctx, export, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	west, east := backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(3))
	r.world.export(t, west, east)
	r.start("replica-0")
	r.awaitEndpointsFrom("the import to have its endpoints", "west-1", "west-1")
	r.pollUntil("a clusterset IP", func() (any, bool) { ips := r.vips.Lookup(checkout); return ips, len(ips) > 0 })
	r.pollUntil("conditions on the import and the export", func() (any, bool) {
		i, err := mcs.ServiceImports("shop").Get(ctx, "checkout", metav1.GetOptions{})
		x, err2 := mcs.ServiceExports("shop").Get(ctx, "checkout", metav1.GetOptions{})
		if err != nil || err2 != nil {
			return []error{err, err2}, false
		}
		return []any{i.Status, x.Status}, len(i.Status.Conditions) == 1 && i.Status.Conditions[0].Status == metav1.ConditionTrue &&
			len(x.Status.Conditions) == 3 // Valid, Ready and Conflict
	})

	t.Run("users are shown what happened", func(t *testing.T) { r.checkDescribe(t, w) })
	t.Run("invalid values are omitted", func(t *testing.T) { r.checkInvalidValues(t, west, east) })
	t.Run("a failed region is left within moments", func(t *testing.T) { r.checkFailover(t, west, east) })
	t.Run("a new writer writes nothing", func(t *testing.T) { r.checkWriterTakeover(t, west, east) })
	t.Run("an API that drops fields is not sent them again and again", func(t *testing.T) { r.checkOlderCRD(t, west, east) })
	t.Run("contested writes back off", func(t *testing.T) { r.checkContested(t, west, east) })
	t.Run("full resync after an outage", func(t *testing.T) { r.checkOutage(t, west, east) })
	t.Run("etcd is restored from a snapshot", func(t *testing.T) { r.checkRestore(t, west, east) })
	t.Run("deleting the last export deletes the import", func(t *testing.T) { r.checkWithdrawal(t) })
	t.Run("unmanaged objects are unchanged", func(t *testing.T) { r.checkUnmanaged(t, west, east) })
}

// checkDescribe checks the import and the export as users see them.
func (r *realFixture) checkDescribe(t *testing.T, w *controlplane.World) {
	for kind, reason := range map[string]string{"serviceimport": "Imported", "serviceexport": "Exported"} {
		r.pollUntil("an Event "+reason+" with the "+kind, func() (any, bool) {
			out, err := w.Kubectl(t.Context(), "us-west", "-n", "shop", "describe", kind, "checkout")
			_, events, _ := strings.Cut(out, "\nEvents:")
			return []any{out, err}, err == nil && strings.Contains(events, reason)
		})
	}
}

func (r *realFixture) checkInvalidValues(t *testing.T, west, east catalog.Backend) {
	r.world.export(t, unlistable(backend("west-1@us-west/a", healthy(4))), east)
	r.awaitEndpointsFrom("the one endpoint that other hosts can reach", "west-1")
	r.world.export(t, west, east)
	r.awaitEndpointsFrom("the endpoints of west-1", "west-1", "west-1")
}

// checkFailover checks the failure and the recovery of a region.
func (r *realFixture) checkFailover(t *testing.T, west, east catalog.Backend) {
	r.world.export(t, backend("west-1@us-west/a", unhealthy(2)), east)
	r.awaitEndpointsFrom("the endpoints of east-1", "east-1", "east-1", "east-1")
	r.world.export(t, west, east)
	r.awaitEndpointsFrom("the endpoints of west-1", "west-1", "west-1")
}

func (r *realFixture) checkWriterTakeover(t *testing.T, west, east catalog.Backend) {
	r.awaitIdle() // wait until the recovered region has ramped up
	r.awaitEndpointsFrom("the endpoints of west-1", "west-1", "west-1")
	r.stop()
	r.start("replica-1")
	r.pollUntil("replica-1 to have looked at everything", func() (any, bool) {
		return nil, r.metric("federator_kube_imports") == 1
	})
	r.awaitIdle()
	if got := r.writes(); got != 0 {
		t.Errorf("expected no writes, found %v", got)
	}
}

// checkContested runs a controller that keeps removing the ports from the slices.
func (r *realFixture) checkContested(t *testing.T, west, east catalog.Backend) {
	endpoints := r.cluster.Clients.Core.DiscoveryV1().EndpointSlices("shop")
	removePorts := func(ctx context.Context) {
		list, err := endpoints.List(ctx, metav1.ListOptions{LabelSelector: LabelImport + "=checkout"})
		if err != nil {
			return
		}
		for i := range list.Items {
			if s := &list.Items[i]; len(s.Ports) > 0 {
				s.Ports = nil
				_, _ = endpoints.Update(ctx, s, metav1.UpdateOptions{}) // the next iteration retries after a conflict
			}
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var controller sync.WaitGroup
	controller.Go(func() {
		for ctx.Err() == nil {
			removePorts(ctx)
			time.Sleep(5 * time.Millisecond)
		}
	})
	defer controller.Wait()
	defer cancel()
	r.pollUntil("the service to be reported as contested", func() (any, bool) {
		got := r.metric("federator_kube_import_contested_services")
		return got, got == 1
	})
	before, begun := r.writes(), time.Now()
	r.pollUntil("four seconds to pass", func() (any, bool) { return nil, time.Since(begun) > 4*time.Second })
	n, most := r.writes()-before, 2.0*initialPasses*2 // two series of passes, with at most two writes per pass
	if n > most {
		t.Errorf("expected at most %v writes, found %v", most, n)
	}
	t.Logf("%v writes, of %v at most", n, most)
	r.world.export(t, backend("west-1@us-west/a", healthy(3), unhealthy(1)), east)
	r.awaitEndpointsFrom("three endpoints", "west-1", "west-1", "west-1")
	r.world.export(t, west, east)
	r.awaitEndpointsFrom("two endpoints", "west-1", "west-1")
	cancel()
	controller.Wait()
	r.pollUntil("the ports to be there", func() (any, bool) {
		list, err := endpoints.List(t.Context(), metav1.ListOptions{LabelSelector: LabelImport + "=checkout"})
		return list, err == nil && !slices.ContainsFunc(list.Items, func(s discoveryv1.EndpointSlice) bool { return len(s.Ports) == 0 })
	})
}

// checkOutage stops the API server for a while.
func (r *realFixture) checkOutage(t *testing.T, west, east catalog.Backend) {
	ctx := context.Background()
	if err := r.cluster.StopAPIServer(); err != nil {
		t.Fatal(err)
	}
	r.pollUntil("the outage to be noticed", func() (any, bool) { return nil, !r.writer.StaleSince().IsZero() })
	r.world.export(t, backend("west-1@us-west/a", healthy(5)), east)
	if err := r.cluster.StartAPIServer(ctx); err != nil {
		t.Fatal(err)
	}
	r.awaitEndpointsFrom("five endpoints", "west-1", "west-1", "west-1", "west-1", "west-1")
	r.pollUntil("nothing to be stale", func() (any, bool) { return nil, r.writer.StaleSince().IsZero() })
}

// checkRestore restores an older snapshot of etcd.
func (r *realFixture) checkRestore(t *testing.T, west, east catalog.Backend) {
	ctx, ips := context.Background(), fmt.Sprint(r.vips.Lookup(checkout))
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	if err := r.cluster.SnapshotEtcd(ctx, snapshot); err != nil {
		t.Fatal(err)
	}
	r.world.export(t, west, east)
	r.awaitEndpointsFrom("two endpoints", "west-1", "west-1")
	if err := r.cluster.RestoreEtcd(ctx, snapshot); err != nil {
		t.Fatal(err)
	}
	r.awaitEndpointsFrom("two endpoints again", "west-1", "west-1")
	if got := fmt.Sprint(r.vips.Lookup(checkout)); got != ips {
		t.Errorf("expected the clusterset IPs to stay %s, found %s", ips, got)
	}
}

func (r *realFixture) checkWithdrawal(t *testing.T) {
	ctx, core, mcs := context.Background(), r.cluster.Clients.Core, r.cluster.Clients.MCS.MulticlusterV1beta1()
	r.world.export(t)
	r.awaitEndpointsFrom("no endpoints")
	r.pollUntil("nothing left", func() (any, bool) {
		services, err := core.CoreV1().Services("shop").List(ctx, metav1.ListOptions{})
		imports, err2 := mcs.ServiceImports("shop").List(ctx, metav1.ListOptions{})
		return []any{err, err2}, err == nil && err2 == nil && len(services.Items)+len(imports.Items) == 0
	})
}

// checkUnmanaged blocks an import with an unmanaged object.
func (r *realFixture) checkUnmanaged(t *testing.T, west, east catalog.Backend) {
	ctx, core, mcs := context.Background(), r.cluster.Clients.Core, r.cluster.Clients.MCS.MulticlusterV1beta1()
	unmanaged, err := core.CoreV1().Services("shop").Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: DerivedName(checkout)},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 1}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	r.world.export(t, west, east)
	r.pollUntil("the import to report NameTaken", func() (any, bool) {
		i, err := mcs.ServiceImports("shop").Get(ctx, "checkout", metav1.GetOptions{})
		if err != nil || len(i.Status.Conditions) == 0 {
			return err, false
		}
		return i.Status, i.Status.Conditions[0].Reason == ReasonNameTaken
	})
	now, err := core.CoreV1().Services("shop").Get(ctx, unmanaged.Name, metav1.GetOptions{})
	list, err2 := core.DiscoveryV1().EndpointSlices("shop").List(ctx,
		metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + unmanaged.Name})
	if err != nil || err2 != nil || now.ResourceVersion != unmanaged.ResourceVersion || len(list.Items) != 0 {
		t.Errorf("expected their Service unchanged and without slices, found %+v, %d slices, %v, %v", now, len(list.Items), err, err2)
	}
}
