//go:build e2e

package sidecars

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

func TestAPodWithAWrongPortOrWithoutItsStreamIsNamed(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	web := w.service("shop/web", "http", 80, w.pod("shop/web"))
	client := w.meshed("team/client")
	w.is("the wrong port", client.get(netip.AddrPortFrom(web.Addr(), 8080), "/"), "failed")
	w.Received.Await(t, "shop/web", "team/client in west: caller-fault shop/web [unknown-port port 8080]: connections=1 failures=1")

	expectLost := func(want int) error {
		w.Sidecars.Review(time.Now().Add(time.Minute), func([]string) (map[string]time.Duration, bool) { return nil, true })
		if lost := w.Sidecars.Lost(); len(lost) != want || want > 0 && lost[0].Name != "client" {
			return fmt.Errorf("expected %d, found %+v", want, lost)
		}
		return nil
	}
	w.Must(expectLost(0))
	client.process.Kill()
	w.Await("the sidecar to be lost", func() error { return expectLost(1) })
	client.spec.Terminating = true
	w.local.SetPod(client.spec)
	w.Must(expectLost(0))
}
