package probe

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

func TestAnImmediateCloseIsAFailureOnlyForAServiceWithIdentities(t *testing.T) {
	identities := []string{"shop/db"}
	for name, c := range map[string]struct {
		identities []string
		endpoint   func(net.Conn)
		healthy    bool
	}{
		"closes":                    {identities, func(c net.Conn) { _ = c.Close() }, false},
		"closes without identities": {nil, func(c net.Conn) { _ = c.Close() }, true},
		"greets and closes":         {identities, func(c net.Conn) { _, _ = c.Write([]byte("+")); _ = c.Close() }, true},
		"waits for the client":      {identities, func(net.Conn) {}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			checker := &Checker{Dial: func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go c.endpoint(far)
				return near, nil
			}}
			set := &catalog.EndpointSet{
				Identities: c.identities, Ports: []catalog.Port{{Protocol: catalog.TCP, Number: 5432}},
				Endpoints: []catalog.Endpoint{{Address: netip.MustParseAddr("127.0.0.1")}},
				Check:     &catalog.Check{Kind: catalog.CheckTCP, Timeout: 50 * time.Millisecond}, // less than closeWait
			}
			if err := checker.Once(t.Context(), Targets(set)[0]); (err == nil) != c.healthy {
				t.Errorf("an endpoint that %s: expected healthy=%t, found %v", name, c.healthy, err)
			}
		})
	}
}
