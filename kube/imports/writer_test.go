package imports

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// These tests run against client-go's fake clientsets (server_test.go says what was added to them) on a fake clock, so that
// leases and pauses take no time.

// advance advances the fake clock, and waits for the work that becomes due.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// The writer in us-west imports a service with the local endpoints, and switches to those of us-east when the local ones fail.
// The fake API server assigns cluster IPs from 172.20.0.1.
func TestExportedServiceIsImportedAndFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(3)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		i := api.serviceImport(t)
		if i == nil || !slices.Equal(i.Spec.IPs, []string{"172.20.0.1"}) || findCondition(t, i.Status.Conditions, "Ready").Status != metav1.ConditionTrue {
			t.Fatalf("expected a ready import at 172.20.0.1, found %+v", i)
		}
		if got := api.readySources(t); !slices.Equal(got, []string{"west-1", "west-1"}) {
			t.Errorf("expected two endpoints of west-1, found %v", got)
		}
		api.clearWrites()
		fed.export(t, backend("west-1@us-west/a", unhealthy(2)), backend("east-1@us-east/a", healthy(3)))
		advance(20 * time.Millisecond)
		if got := api.readySources(t); !slices.Equal(got, []string{"east-1", "east-1", "east-1"}) {
			t.Errorf("20 ms after the region failed: expected three endpoints of east-1, found %v, %v", got, api.written())
		}
		if got := api.eventReasons(t); !slices.Contains(got, "ServiceImport Imported") {
			t.Errorf("expected an Event Imported, found %v", got)
		}
	})
}

// While EndpointSlices cannot be written, the import gets no IP, because DNS would hand out an address without backends.
func TestClustersetIPIsPublishedAfterEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.set(func(api *server) {
			api.refusing = func(verb, resource, name string) error {
				if resource == "endpointslices" {
					return apierrors.NewForbidden(corev1.Resource(resource), name, errors.New("no rule"))
				}
				return nil
			}
		})
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		if got := writer.vips.Lookup(checkout); len(got) != 0 {
			t.Errorf("without endpoints: expected no IP, found %v", got)
		}
		if got := writer.Status().Rejected[checkout]; !strings.Contains(got, "no rule") {
			t.Errorf("expected the status to have the API server's reason, found %q", got)
		}
		api.set(func(api *server) { api.refusing = nil })
		advance(time.Minute)
		if got := writer.Status().Rejected; len(got) != 0 {
			t.Errorf("expected no refusal after the write has succeeded, found %v", got)
		}
		if got := writer.vips.Lookup(checkout); len(got) != 1 || got[0] != addr("172.20.0.1") { // the fake API server's first cluster IP
			t.Errorf("with endpoints: expected 172.20.0.1, found %v", got)
		}
	})
}

func TestNewWriterWritesNothingWhenNothingChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
		fed.export(t, backend("west-1@us-west/a", healthy(2), unhealthy(1)), backend("east-1@us-east/a", healthy(3)))
		first := api.start(t, "replica-0", fed.Catalog)
		advance(5 * time.Second)
		first.stop()
		if got := api.written(); len(got) < 5 { // import, Service, slice, the import's IP and its status
			t.Fatalf("expected the first writer to have written, found %v", got)
		}
		api.clearWrites()
		second := api.start(t, "replica-1", fed.Catalog)
		defer second.stop()
		advance(time.Minute)
		if !second.Leading() {
			t.Fatal("expected the second replica to be the writer")
		}
		if got := api.written(); len(got) != 0 {
			t.Errorf("expected no writes, found %v", got)
		}
	})
}

// A new writer that planned before it knew the nodes' zones would remove the zone hints, and then add them again.
func TestWriterWaitsForInputsAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2), inZone("b"), healthy(2)))

		// The first writer knows the zones from the start, and writes hints.
		zones := map[string]int{"a": 3, "b": 3}
		first := api.start(t, "replica-0", fed.Catalog, func(c *Config) { c.Zones = func() map[string]int { return zones } })
		advance(5 * time.Second)
		first.stop()
		if got := api.slices(t); len(got) != 1 || got[0].Endpoints[0].Hints == nil {
			t.Fatalf("expected a slice with hints, found %+v", got)
		}

		// The second writer learns the zones only after a second. Settled reports whether the inputs are known.
		api.clearWrites()
		begun := time.Now()
		delayedZones := func() map[string]int {
			if time.Since(begun) < time.Second {
				return nil
			}
			return zones
		}
		second := api.start(t, "replica-1", fed.Catalog, func(c *Config) {
			c.Zones = delayedZones
			c.Settled = func() bool { return delayedZones() != nil }
		})
		advance(10 * time.Second)
		if got := api.written(); !second.Leading() || len(got) != 0 {
			t.Errorf("with the nodes known after a second: expected a writer that writes nothing, found %v and %v", second.Leading(), got)
		}
		second.stop()

		// The third writer never learns them, and stops waiting after startupWait.
		third := api.start(t, "replica-2", fed.Catalog, func(c *Config) { c.Settled = func() bool { return false } })
		defer third.stop()
		advance(startupWait + time.Second)
		if !third.Leading() {
			t.Errorf("with the nodes never known: expected a writer after %v, found none", startupWait)
		}
	})
}

// Only one of two replicas writes, but both know the clusterset IP for DNS. The second takes over when the first stops.
func TestWriterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		first := api.start(t, "replica-0", fed.Catalog)
		advance(5 * time.Second)
		second := api.start(t, "replica-1", fed.Catalog)
		defer second.stop()
		advance(5 * time.Second)
		if !first.Leading() || second.Leading() {
			t.Fatalf("expected the first to lead and the second not, found %v and %v", first.Leading(), second.Leading())
		}
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		advance(time.Second)
		if got := second.vips.Lookup(checkout); len(got) != 1 || got[0] != addr("172.20.0.1") { // the fake API server's first cluster IP
			t.Errorf("expected the second to know the clusterset IP too, found %v", got)
		}
		first.stop()
		advance(5 * time.Second)
		if !second.Leading() {
			t.Error("expected the second to lead once the first has given up the Lease")
		}
	})
}

// A writer that may no longer renew its Lease stops writing, although it still may write the imports.
func TestWriterRequiresTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		api.set(func(api *server) {
			api.refusing = func(_, resource, _ string) error {
				if resource == "leases" {
					return apierrors.NewForbidden(corev1.Resource(resource), LeaseName, errors.New("no longer granted"))
				}
				return nil
			}
		})
		advance(20 * time.Second) // over the renewal deadline
		api.clearWrites()
		fed.export(t, backend("west-1@us-west/a", healthy(1)))
		advance(time.Minute)
		if got := api.written(); writer.Leading() || len(got) != 0 {
			t.Errorf("expected no writer and no writes, found %v and %v", writer.Leading(), got)
		}
	})
}

// The service grows while the API server is down. The writer reports the outage, keeps the clusterset IP, and catches up
// afterwards.
func TestWriterResyncsAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		api.set(func(api *server) { api.unreachable = true })
		advance(30 * time.Second)
		// The writer notices the outage at its next poll of the Lease, so the test allows five seconds less.
		if since := writer.StaleSince(); since.IsZero() || time.Since(since) < 25*time.Second {
			t.Errorf("expected to be stale since 30 s ago, found %v", since)
		}
		fed.export(t, backend("west-1@us-west/a", healthy(4)))
		advance(30 * time.Second)
		if got := writer.vips.Lookup(checkout); len(got) != 1 {
			t.Errorf("expected the clusterset IP to stay known, found %v", got)
		}
		api.set(func(api *server) { api.unreachable = false })
		advance(time.Minute)
		if got := api.readySources(t); len(got) != 4 || !writer.StaleSince().IsZero() {
			t.Errorf("expected four endpoints and nothing stale, found %v and %v", got, writer.StaleSince())
		}
	})
}

// The API server acknowledges an update and then loses it, as after a restore of etcd. No event follows, so the writer must
// repeat the write when pendingWriteTTL has passed.
func TestWriterRepeatsLostWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		api.set(func(api *server) { api.losesUpdates = true })
		fed.export(t, backend("west-1@us-west/a", healthy(4)))
		advance(time.Second)
		api.set(func(api *server) { api.losesUpdates = false })
		if got := api.readySources(t); len(got) != 2 {
			t.Fatalf("the write was not lost, found %v", got)
		}
		advance(2 * pendingWriteTTL)
		if got := api.readySources(t); len(got) != 4 {
			t.Errorf("expected four endpoints, found %v", got)
		}
	})
}

// Another client deletes the derived Service the moment it is created. The writer must not trust its memory of that write, and
// must create the Service again at once.
func TestWriterRecreatesImmediatelyDeletedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		services := corev1.SchemeGroupVersion.WithResource("services")
		watch, err := api.core.Tracker().Watch(services, "shop")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			<-watch.ResultChan()
			watch.Stop()
			_ = api.core.Tracker().Delete(services, "shop", DerivedName(checkout))
		}()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(time.Second)
		created := 0
		for _, write := range api.written() {
			created += btoi(write == "create services "+DerivedName(checkout))
		}
		if _, err := api.core.CoreV1().Services("shop").Get(t.Context(), DerivedName(checkout), metav1.GetOptions{}); err != nil || created != 2 {
			t.Errorf("expected the Service made twice within a second, found it made %d times, %v", created, err)
		}
	})
}

// When the last export is withdrawn, the writer deletes only the ServiceImport. If no garbage collector removes the Service and
// the slices within the grace period, the writer deletes those too.
func TestWriterDeletesLeftoversOfImport(t *testing.T) {
	for _, gc := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			api, fed := newAPIServer(t), newFakeFederation()
			api.noGC = !gc
			fed.export(t, backend("west-1@us-west/a", healthy(2)), backend("west-2@us-west/a", healthy(1))) // one region: it withdraws both at once
			writer := api.start(t, "replica-0", fed.Catalog)
			defer writer.stop()
			advance(5 * time.Second)
			api.clearWrites()
			fed.export(t) // no exports
			advance(garbageCollectorGrace / 2)
			if got := api.written(); api.serviceImport(t) != nil || len(got) != 1 {
				t.Errorf("expected the import deleted and nothing else, found %v", got)
			}
			advance(garbageCollectorGrace)
			services, err := api.core.CoreV1().Services("shop").List(context.Background(), metav1.ListOptions{})
			if err != nil || len(services.Items) != 0 || len(api.slices(t)) != 0 {
				t.Errorf("garbage collection %v: expected nothing left, found %d Services and %d slices",
					gc, len(services.Items), len(api.slices(t)))
			}
		})
	}
}

// A Service without federator's label already has the derived Service's name. The writer reports it, and neither changes it nor
// gives it slices.
func TestForeignObjectsAreNeverWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.create(t, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: DerivedName(checkout)}})
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(time.Minute)
		for _, write := range api.written() {
			if strings.Contains(write, "services "+DerivedName(checkout)) || strings.Contains(write, "endpointslices") {
				t.Errorf("expected nothing about the foreign Service, found %q", write)
			}
		}
		if got := api.eventReasons(t); !slices.Contains(got, "ServiceImport ForeignObject") {
			t.Errorf("expected an Event, found %v", got)
		}
		if got := gauges(t, writer)["federator_kube_import_foreign_objects"]; got != 1 {
			t.Errorf("expected one foreign object in the metrics, found %v", got)
		}
	})
}

// A ServiceExport's Ready condition goes from Pending to Exported to ExportRefused. A condition of another controller is kept.
func TestExportsGetConditionsAndKeepThoseOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.create(t, &mcsv1beta1.ServiceExport{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"},
			Status: mcsv1beta1.ServiceExportStatus{
				Conditions: []metav1.Condition{{Type: "OtherController", Status: "True", Reason: "Any"}},
			},
		})
		var refused string
		writer := api.start(t, "replica-0", fed.Catalog, func(c *Config) {
			c.Verdict = func(catalog.ServiceName) *Verdict { return &Verdict{Valid: true, Refused: refused} }
		})
		defer writer.stop()
		status := func() []metav1.Condition {
			x, err := api.mcs.MulticlusterV1beta1().ServiceExports("shop").Get(context.Background(), "checkout", metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			return x.Status.Conditions
		}
		advance(5 * time.Second)
		if c := findCondition(t, status(), "Ready"); c.Reason != "Pending" {
			t.Errorf("expected Pending, found %+v", c)
		}
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		advance(5 * time.Second)
		if c := findCondition(t, status(), "Ready"); c.Reason != "Exported" || findCondition(t, status(), "OtherController").Status != "True" {
			t.Errorf("expected Exported beside what others wrote, found %+v", status())
		}
		refused = "rule shops allows east-1 only"
		writer.Look(checkout) // queues the service, so that the writer reads the new verdict
		advance(5 * time.Second)
		if c := findCondition(t, status(), "Ready"); c.Reason != ReasonExportRefused {
			t.Errorf("expected %s, found %+v", ReasonExportRefused, c)
		}
		want := []string{"ServiceExport ExportRefused", "ServiceExport Exported", "ServiceImport Imported"} // in alphabetical order
		if got := api.eventReasons(t); !slices.Equal(got, want) {
			t.Errorf("expected Events %v, found %v", want, got)
		}
	})
}

// A notice about a service becomes an Event on its ServiceImport. Any other notice becomes an Event on the writer's Lease.
func TestNoticesBecomeEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("east-1@us-east/a", healthy(1)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		writer.notices <- Notice{Reason: "DrillStarted", Message: "us-east is drilled"}
		writer.notices <- Notice{Service: checkout, Warning: true, Reason: "LinkLost", Message: "us-east is silent"}
		advance(5 * time.Second)
		if got, want := api.eventReasons(t), []string{"Lease DrillStarted", "ServiceImport Imported", "ServiceImport LinkLost"}; !slices.Equal(got, want) {
			t.Errorf("expected %v, found %v", want, got)
		}
	})
}

func gauges(t testing.TB, r *replica) map[string]float64 {
	t.Helper()
	families, err := r.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			out[f.GetName()] += m.GetGauge().GetValue()
		}
	}
	return out
}

func TestANudgeChangesOneSliceAndNoEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := newAPIServer(t)
		fed := newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		before := api.slices(t)[0]
		api.clearWrites()
		writer.Nudge([]catalog.ServiceName{{Namespace: "shop", Name: "unknown"}, checkout})
		advance(5 * time.Second)
		after := api.slices(t)[0]
		if got := api.written(); len(got) != 1 || after.Annotations[AnnotationNudged] == "" || !reflect.DeepEqual(before.Endpoints, after.Endpoints) {
			t.Errorf("expected one write of an annotation, found %v and %+v", got, after)
		}
	})
}
