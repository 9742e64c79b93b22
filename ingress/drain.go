package ingress

import (
	"context"
	"fmt"
	"net"
	"net/http"
)

// DrainEnvoy makes an Envoy report that it is not ready, and returns at once. Envoy keeps serving, and closes each HTTP
// connection after its next response. It drains until it is restarted.
func DrainEnvoy(ctx context.Context, socket string) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://envoy/healthcheck/fail", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("cannot reach Envoy's admin socket: %w", err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not Envoy's admin socket: the request to drain returned status %d", socket, response.StatusCode)
	}
	return nil
}
