package kube

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// crdServer is a transport that responds with 404 for federator's own kinds until they are installed.
type crdServer struct {
	mu        sync.Mutex
	installed string // a substring of the paths of the installed kinds
	asked     map[string][]time.Time
}

func (a *crdServer) RoundTrip(req *http.Request) (*http.Response, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked[req.URL.Path] = append(a.asked[req.URL.Path], time.Now())
	status := http.StatusNotFound
	if a.installed != "" && strings.Contains(req.URL.Path, a.installed) {
		status = http.StatusOK
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader("{}")), Request: req}, nil
}

func (a *crdServer) install(kinds string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.installed = kinds
}

func (a *crdServer) count() (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, times := range a.asked {
		n += len(times)
	}
	return n
}

// findKind requests one of federator's own kinds until it exists.
func findKind(t *testing.T, client *retryingTransport, kind string) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://server/apis/federator.dev/v1alpha1/"+kind, nil)
	if err != nil {
		t.Error(err)
		return
	}
	if resp, err := client.RoundTrip(req); err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%s: expected it to be found in the end, found %v %v", kind, resp, err)
	}
}

// Two CRDs have been missing for so long that they are polled only once a minute. CRDs are applied one after another, so when
// the first appears, the second must be polled every second again.
func TestListWatchFindsNextCRDQuickly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &crdServer{asked: map[string][]time.Time{}}
		client := &retryingTransport{newRetryingListWatch(), server}
		var first, second sync.WaitGroup
		first.Go(func() { findKind(t, client, "resolutionpolicies") })
		second.Go(func() { findKind(t, client, "drills") })
		time.Sleep(10 * time.Minute) // long enough for both to be retried slowly
		server.install("resolutionpolicies")
		first.Wait()
		time.Sleep(5 * time.Second)
		server.install("/") // matches the paths of all kinds
		installed := time.Now()
		second.Wait()
		if took := time.Since(installed); took > 2*retryDelay {
			t.Errorf("expected the second kind to be asked for every %s once the first was there, found it discovered after %s",
				retryDelay, took)
		}
	})
}

// A missing CRD is polled every second for two minutes (fastRetryPeriod), and then once a minute. When one kind appears, the
// request for the other is retried at once.
func TestListWatchPollsMissingCRDsSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &crdServer{asked: map[string][]time.Time{}}
		client := &retryingTransport{newRetryingListWatch(), server}
		var found sync.WaitGroup
		requestUntilFound := func(kind string) { findKind(t, client, kind) }
		found.Go(func() { requestUntilFound("resolutionpolicies") })
		time.Sleep(20 * time.Second)
		found.Go(func() { requestUntilFound("drills") })

		time.Sleep(100 * time.Second)
		if n := server.count(); n < 200 { // 120 s of one kind and 100 s of the other
			t.Errorf("expected each kind to be asked for every second while it may be being installed, found %d requests", n)
		}
		time.Sleep(time.Minute) // now both are past fastRetryPeriod
		before := server.count()
		time.Sleep(10 * time.Minute)
		if n := server.count() - before; n < 18 || n > 22 { // two kinds for ten minutes
			t.Errorf("expected both kinds to be asked for once a minute, found %d requests in ten", n)
		}

		// Both CRDs are installed.
		server.install("/")
		installed := time.Now()
		found.Wait()
		if took := time.Since(installed); took > slowRetryDelay {
			t.Errorf("expected the kinds to be discovered within %s, found %s", slowRetryDelay, took)
		}
		last := func(kind string) time.Time {
			times := server.asked["/apis/federator.dev/v1alpha1/"+kind]
			return times[len(times)-1]
		}
		if apart := last("drills").Sub(last("resolutionpolicies")).Abs(); apart > time.Second {
			t.Errorf("expected the one kind to be asked for as soon as the other was there, found %s between them", apart)
		}
	})
}
