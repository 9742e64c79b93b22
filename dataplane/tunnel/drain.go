package tunnel

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"time"
)

const (
	// DefaultAdmin is the address of a gateway's admin interface, unless its bootstrap names another.
	DefaultAdmin = "127.0.0.1:7448"
	// DrainTime is how long a gateway should keep running after [Drain], so that its clients can move.
	DrainTime = 20 * time.Second
	// DrainingKey is the value in Envoy's runtime that is 100 (percent) while a gateway is draining.
	DrainingKey = "federator.draining"
	// AttemptHeader counts the attempts to open the tunnel for one connection, from 1. A draining
	// gateway refuses the first ones.
	AttemptHeader = "federator-attempt"
)

// Drain makes the gateway with the given admin address start draining, and returns at once. The
// gateway then reports that it is not ready, and turns new tunnels away. Its lanes and its open
// tunnels keep working. It drains until Envoy is restarted.
func Drain(ctx context.Context, admin netip.AddrPort) error {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // without the proxy of the environment
	// The first request makes Envoy send GOAWAY with each response on the tunnel port. A caller that is
	// turned away therefore opens a new connection, which a load balancer can pass to another gateway.
	for _, path := range []string{"/healthcheck/fail", "/runtime_modify?" + DrainingKey + "=100"} {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+admin.String()+path, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return fmt.Errorf("cannot reach the gateway's admin interface: %w", err)
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s is not the admin interface of a gateway: POST %s returned status %d", admin, path, response.StatusCode)
		}
	}
	return nil
}
