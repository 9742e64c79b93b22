//go:build e2e

package e2e

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
)

// The certificate of httptest is for example.com.
func TestAServiceOverTLSIsHealthyWhileItsCertificateIsAsExpected(t *testing.T) {
	t.Parallel()
	f := quickFleet(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	defer server.Close()
	f.Write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	address, port, err := net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	services := func(name, host string) string {
		return fmt.Sprintf(`services:
  - name: %s
    ports: [{port: %s}]
    check: {https: {serverName: %s, caFile: ca.pem, status: 401}, interval: 200ms, timeout: 2s, healthyThreshold: 1, unhealthyThreshold: 1}
    endpoints: [{address: %s}]
`, name, port, host, address)
	}
	f.Serve("west", services(checkout, "example.com"))
	west := f.Init("west")
	health := func(service, want string) {
		t.Helper()
		await.Until(f, 20*time.Second, service+" to be "+want, func() error {
			return west.Call(func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.Endpoints(ctx, &pb.EndpointsRequest{Service: service})
				if err != nil {
					return err
				}
				if len(r.GetEndpoints()) != 1 || r.GetEndpoints()[0].GetHealth() != want {
					return fmt.Errorf("found %v", r.GetEndpoints())
				}
				return nil
			})
		})
	}
	health(checkout, "healthy")
	f.Serve("west", services(checkout, "shop.test"))
	health(checkout, "unhealthy")
	await.Until(f, 5*time.Second, "the log to say why", func() error {
		if log := west.Log(200); !strings.Contains(log, "expected a certificate for shop.test, found one for example.com") {
			return errors.New(log)
		}
		return nil
	})
	// The files that an applied document names are those of whoever applies it.
	west.CLI("apply", "-f", f.Write("more.yaml", services("shop/more", "example.com"))).OK(f)
	health("shop/more", "healthy")
}
