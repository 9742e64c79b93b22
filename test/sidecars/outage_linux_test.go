//go:build e2e

package sidecars

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/support/suite"
)

// outsideIn starts a server that is no pod.
func (w *site) outsideIn(region, name string) *pod {
	p := &pod{Machine: w.Machine(region, name), w: w}
	p.spec.Name = name
	p.serveLines(":5432")
	return p
}

func TestWithoutAReplicaASidecarCallsTheOutsideNearItsPods(t *testing.T) {
	t.Parallel()
	w := newSite(t, "cloud")
	near, far := w.outsideIn(region, "near"), w.outsideIn("cloud", "far")
	// Another pod is in the same /16 as the far server, and all others in the same /24 as the near one.
	neighbour, address := w.pod("shop/neighbour").spec, far.IP().As4()
	address[2] += 100
	neighbour.Addresses = []netip.Addr{netip.AddrFrom4(address)}
	w.local.SetPod(neighbour)

	w.meshed("shop/client-1").connects(near.port(5432), "near")
	second := w.meshed("shop/client-2")
	w.awaitDestination(second, near.port(5432))
	w.Stop()
	w.is("an address in another subnet", second.connect(far.port(5432)).server, "far")
	w.is("an address that another pod of the account has called", second.connect(near.port(5432)).server, "near")
}

func TestAFirstCallOutlastsAnOutageOfTenSeconds(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := newSite(t)
	server := w.meshed("shop/server")
	server.serveHTTP(80)
	web := w.service("shop/web", "http", 80, server)
	var clients []*pod
	for i := range 6 {
		clients = append(clients, w.meshed(fmt.Sprint("team/client-", i)))
	}
	w.Stop()
	var calls sync.WaitGroup
	for _, client := range clients {
		calls.Go(func() {
			began := time.Now()
			if answer := client.get(web, "/"); answer != "200 server" {
				t.Errorf("%s after %v: %s", client.spec.Name, time.Since(began), answer)
			}
		})
	}
	// Envoy's default backoff grows to more than the rest of the calls' wait in that time.
	time.Sleep(10 * time.Second)
	w.startReplica()
	calls.Wait()
}
