//go:build e2e

package monitoring

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
)

// failing has the services that [causeFailures] exports. Its argument is the port of their server.
const failing = `
apiVersion: federator.dev/v1alpha1
kind: StaticService
metadata: {name: burst, namespace: shop}
spec: {ports: [{name: http, port: %[1]d}], endpoints: [{address: 127.0.0.1}]}
---
apiVersion: federator.dev/v1alpha1
kind: StaticService
metadata: {name: failing, namespace: shop}
spec: {ports: [{name: http, port: %[1]d}], endpoints: [{address: 127.0.0.1}, {address: 127.0.0.2}]}
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: failing, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: failing}]
  circuitBreaker: {maxConnections: 8, maxPendingRequests: 2}
  rateLimits: [{requests: 4, unit: Second}]
  objective: {maxErrorPercent: 5}
`

// statusOf calls a service through the Envoy of [callThroughEnvoy], and returns the status or 0.
func statusOf(ctx context.Context, host, path string) int {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:15001"+path, nil)
	request.Host = host
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

// causeFailures makes the first 50 requests to shop/burst fail. Until the test ends, shop/failing has a dead endpoint,
// one that hangs, and more requests than its policy allows.
func causeFailures(t *testing.T, binary, devDir string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/fail":
			w.WriteHeader(http.StatusInternalServerError)
		case "/hang":
			<-t.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	apply := exec.Command(binary, "apply", "-f", "-", "--socket", filepath.Join(devDir, "us-west", "us-west-0", "federator.sock"))
	apply.Stdin = strings.NewReader(fmt.Sprintf(failing, netip.MustParseAddrPort(server.Listener.Addr().String()).Port()))
	if out, err := apply.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	await.True(t, patience, "the new services", func() bool { return statusOf(t.Context(), "failing.shop", "/") == http.StatusOK })
	for range 50 {
		if status := statusOf(t.Context(), "burst.shop", "/fail"); status != http.StatusInternalServerError {
			t.Fatalf("expected the server's error, found %d", status)
		}
	}
	var calling sync.WaitGroup
	t.Cleanup(calling.Wait)
	for range 30 { // so that the server used to answer
		statusOf(t.Context(), "failing.shop", "/")
		wait.For(t.Context(), 200*time.Millisecond)
	}
	calling.Go(func() {
		for wait.For(t.Context(), 200*time.Millisecond) {
			calling.Go(func() { statusOf(t.Context(), "failing.shop", "/hang") })
		}
	})
}
