package imports

import (
	"errors"
	"fmt"
	"maps"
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
)

// Every write of the ServiceExport's status is forbidden, so the service backs off. A health change must still reach the slices
// at once.
func TestExportStatusFailureDoesNotBlockEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
		api.set(func(api *server) {
			api.refusing = func(_, resource, name string) error {
				if resource == "serviceexports" {
					return apierrors.NewForbidden(corev1.Resource(resource), name, errors.New("no rule"))
				}
				return nil
			}
		})
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Minute) // the backoff grows to half a minute
		if got := api.readySources(t); len(got) != 2 {
			t.Fatalf("expected two endpoints, found %v", got)
		}
		fed.export(t, backend("west-1@us-west/a", healthy(1), unhealthy(1)))
		advance(50 * time.Millisecond)
		if got := api.readySources(t); len(got) != 1 {
			t.Errorf("50 ms after one failed: expected one endpoint, found %v", got)
		}
	})
}

// When many services change at once, the writer plans them all before it makes routine writes, because another service may be more
// urgent. A service whose endpoints in the EndpointSlices have all failed does not wait for that.
//
// Ten services change, and the test lets the writer handle only the first. If that service has gained an endpoint, nothing is
// written yet. If its local endpoints have failed, it is written at once.
func TestDeadServiceIsWrittenBeforeOthersArePlanned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		allServices := func(states string) (out []catalog.Backend) {
			for n := range 10 {
				for _, at := range []string{"west-1@us-west/a " + states, exportSpec("east-1@us-east/a", healthy(2))} {
					b := backend(at)
					b.Set.Service.Name = fmt.Sprintf("svc-%02d", n)
					out = append(out, b)
				}
			}
			return out
		}
		fed.export(t, allServices(healthy(2))...)
		// replica-0 creates the imports. replica-1 then keeps the Lease away from replica-2, so that replica-2 writes only when the
		// test calls handle.
		one := api.start(t, "replica-0", fed.Catalog)
		advance(5 * time.Second)
		one.stop()
		other := api.start(t, "replica-1", newFakeFederation().Catalog) // holds the Lease, but writes nothing because its catalog is empty
		defer other.stop()
		advance(5 * time.Second)
		standby := api.start(t, "replica-2", fed.Catalog)
		defer standby.stop()
		advance(5 * time.Second)
		for _, tt := range []struct {
			states string
			writes bool
		}{{states: healthy(3), writes: false}, {states: unhealthy(3), writes: true}} {
			fed.export(t, allServices(tt.states)...)
			api.clearWrites()
			leadership := newLeadership(fed.Catalog) // a writer's state, with an empty queue
			standby.queueAll(leadership)
			name, urgency, _ := leadership.queue.next(t.Context())
			standby.handle(t.Context(), leadership, name, urgency)
			if got := api.written(); (len(got) > 0) != tt.writes || leadership.queue.unplannedCount != 9 {
				t.Errorf("%s, and 9 of 10 services not looked at yet: expected writes %v, found %v, and %d not looked at",
					tt.states, tt.writes, got, leadership.queue.unplannedCount)
			}
		}
	})
}

// 300 services change at once, more than the rate limit lets through in a second. The ten that have lost all local endpoints
// must be written within the first fifth of a second.
func TestWritesAreBoundedAndTheMostUrgentComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		const services = 300

		// allServices exports each service from both regions. states gives the health of the local endpoints of service n.
		allServices := func(states func(int) string) (out []catalog.Backend) {
			for n := range services {
				local, remote := backend("west-1@us-west/a", states(n)), backend("east-1@us-east/a", healthy(2))
				for _, b := range []catalog.Backend{local, remote} {
					b.Set.Service.Name = fmt.Sprintf("svc-%03d", n)
					out = append(out, b)
				}
			}
			return out
		}
		fed.export(t, allServices(func(int) string { return healthy(2) })...)
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(30 * time.Second)
		api.clearWrites()
		// Most services gain an endpoint. The last ten lose their local endpoints and must fail over.
		dead := func(n int) bool { return n >= services-10 }
		fed.export(t, allServices(func(n int) string {
			if dead(n) {
				return unhealthy(2)
			}
			return healthy(3)
		})...)
		advance(200 * time.Millisecond)
		earlyWrites := api.written()
		sliceWrites := map[string]bool{}
		for _, write := range earlyWrites {
			if strings.Contains(write, "endpointslices") {
				sliceWrites[write] = true
			}
		}
		for n := range services {
			name := DerivedName(catalog.ServiceName{Namespace: "shop", Name: fmt.Sprintf("svc-%03d", n)})
			if !dead(n) {
				continue
			}
			if !slices.ContainsFunc(slices.Collect(maps.Keys(sliceWrites)), func(w string) bool { return strings.Contains(w, name) }) {
				t.Errorf("200 ms later: expected svc-%03d, all of whose endpoints had died, to be written, found %d others",
					n, len(earlyWrites))
			}
		}
		// The limit is a fifth of a second at the full rate, plus the burst, plus one write for each concurrent worker.
		if limit := writesPerSecond/5 + writeBurst + writers; len(earlyWrites) > limit {
			t.Errorf("expected at most %d writes in 200 ms, found %d", limit, len(earlyWrites))
		}
		advance(800 * time.Millisecond)
		if got := len(api.written()); got > writesPerSecond+writeBurst+writers {
			t.Errorf("expected at most %d writes in a second, found %d", writesPerSecond+writeBurst+writers, got)
		}
	})
}
