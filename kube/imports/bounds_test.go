package imports

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/federator/federator/catalog"
)

// The API server is down when the replica starts, so its informers never sync. The writer still notices the outage at its first
// poll of the Lease, after 2 s, and imports the service once the server is up.
func TestWriterReportsAPIServerDownSinceStart(t *testing.T) {
	// Drop client-go's second error handler. It sleeps relative to the real time of the last error, decades after the fake clock.
	handlers := utilruntime.ErrorHandlers
	utilruntime.ErrorHandlers = handlers[:1]
	defer func() { utilruntime.ErrorHandlers = handlers }()
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.set(func(api *server) { api.unreachable = true })
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(30 * time.Second)
		if since := writer.StaleSince(); since.IsZero() || time.Since(since) < 25*time.Second {
			t.Errorf("expected to be stale since some 28 s ago, found %v", since)
		}
		api.set(func(api *server) { api.unreachable = false })
		advance(2 * time.Minute)
		if got := api.readySources(t); len(got) != 2 || !writer.StaleSince().IsZero() {
			t.Errorf("expected two endpoints and nothing stale, found %v and %v", got, writer.StaleSince())
		}
	})
}

// A burst of notices that fits into the queue (eventBurst) is written at eventsPerSecond, and none is lost.
func TestEventsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		const many = 80
		for n := range many {
			writer.notices <- Notice{
				Service: catalog.ServiceName{Namespace: "shop", Name: fmt.Sprintf("svc-%03d", n)},
				Reason:  "DrillStarted",
				Message: "us-east is drilled",
			}
		}
		written := func() int {
			list, err := api.core.CoreV1().Events("").List(t.Context(), metav1.ListOptions{})
			if err != nil {
				t.Fatal(err)
			}
			return len(list.Items)
		}
		advance(time.Second)
		if got := written(); got == 0 || got > eventsPerSecond+1 {
			t.Errorf("expected at most %d Events within a second, found %d", eventsPerSecond+1, got)
		}
		advance(10 * time.Second)
		if got := written(); got != many {
			t.Errorf("expected all %d Events in the end, found %d", many, got)
		}
	})
}
