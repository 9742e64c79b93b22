//go:build e2e

package sidecars

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/mesh/localcatalog"
)

func TestChangesFailNoRequest(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	client := w.meshed("team/client")
	plain, injected, next := w.pod("shop/web-plain"), w.meshed("shop/web-injected"), w.meshed("shop/next")
	for _, p := range []*pod{plain, injected, next} {
		p.serveHTTP(80)
	}
	web := w.service("shop/web", "http", 80, plain)
	w.service("shop/next", "http", 80, next)
	l := client.sendLoad(web)
	l.AwaitAnswers(streak, "web-plain")

	w.service("shop/web", "http", 80, plain, injected)
	l.AwaitAnswers(streak, "web-")
	w.service("shop/web", "http", 80, injected)
	l.AwaitAnswers(streak, "web-injected")

	w.Object(catalog.KindMTLS, "shop/web", catalog.MTLS{})
	plain.gets(injected.port(80), "/", "failed")
	l.AwaitAnswers(streak, "web-injected")

	w.route("shop", "web", to("", "next", 80))
	l.AwaitAnswers(streak, "next")

	// Without a replica it keeps calling, and after one returns it follows what has changed meanwhile.
	w.Stop()
	w.removeRoutes()
	l.AwaitAnswers(streak, "next")
	w.startReplica()
	l.AwaitAnswers(streak, "web-injected")

	// A pod with another account.
	w.service("shop/web", "http", 80, injected, next)
	l.AwaitAnswers(streak, "")
	w.service("shop/web", "http", 80, next)
	l.AwaitAnswers(streak, "next")

	for _, failure := range l.Stop().Failures() {
		t.Error(failure)
	}
	if n := injected.accepted("mtls"); n == 0 {
		t.Error("expected connections with mTLS")
	}
}

func TestWithoutAReplicaASidecarCallsWhatItWasGivenInAdvance(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	server := w.meshed("shop/server")
	server.serveHTTP(80)
	server.serveLines(":25")
	near, called := w.service("shop/near", "http", 80, server), w.service("shop/mail", "smtp", 25, server)
	w.meshed("team/client-1").connects(called, "server")
	second, neighbour := w.meshed("team/client-2"), w.meshed("shop/neighbour")
	w.awaitDestination(second, called)
	w.awaitDestination(neighbour, near)
	w.Stop()
	w.is("what another pod of the account has called", second.connect(called).server, "server")
	w.is("a Service of the namespace", neighbour.get(near, "/"), "200 server")
	if n := server.accepted("plaintext"); n != 0 {
		t.Errorf("expected no plaintext, found %d connections", n)
	}
}

// awaitDestination waits until an Envoy has the cluster of an address, without dialing it.
func (w *site) awaitDestination(p *pod, at netip.AddrPort) {
	w.Helper()
	w.Await(fmt.Sprint(p.spec.Name, " to have ", at), func() error { return p.adminShows("/clusters", "dst/"+at.String()) })
}

// federate exports shop/web from the regions of some pods, and returns its clusterset IP.
func (w *site) federate(pods ...*pod) netip.AddrPort {
	name := catalog.ServiceName{Namespace: "shop", Name: "web"}
	for _, p := range pods {
		w.Export(&catalog.EndpointSet{
			SetKey: catalog.SetKey{Cluster: p.Region() + "-1", Service: name}, Source: "kube",
			Ports:     []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}},
			Endpoints: []catalog.Endpoint{{ID: p.spec.Name, Address: p.IP(), Weight: 1, Health: catalog.Healthy, Slot: 1, Sidecar: p.spec.Account}},
		})
	}
	at := netip.MustParseAddrPort("10.96.200.1:80")
	w.setService(localcatalog.Service{
		Name: catalog.ServiceName{Namespace: "shop", Name: "derived"}, Imports: name.Name,
		Addresses: []netip.Addr{at.Addr()}, Ports: []localcatalog.Port{{Name: "http", Number: 80}},
	})
	return at
}

// No replica learns of the loss here, so the sidecar has to fail over by itself.
func TestTheLossOfARegionFailsOnlyTheRequestsInFlight(t *testing.T) {
	t.Parallel()
	w := newSite(t, "east", "south")
	client, east, south := w.meshed("team/client"), w.podIn("east", "shop/web-east").inject(), w.podIn("south", "shop/web-south").inject()
	program := east.serveHTTP(80)
	south.serveHTTP(80)
	w.Object(catalog.KindPolicy, "shop/web", catalog.Policy{RegionOrder: []string{"east", "south"}})
	l := client.sendLoad(w.federate(east, south))
	l.AwaitAnswers(streak, "web-east")

	killing := time.Now()
	east.process.Kill()
	w.Must(program.Close())
	killed := time.Now()
	l.AwaitAnswers(streak, "web-south")
	for _, a := range l.Stop().Failures() {
		if a.Began.After(killed) || a.Ended.Before(killing) {
			t.Errorf("a request that began %s after the loss failed: %v", a.Began.Sub(killed), a.Err)
		}
	}
	for _, a := range l.Outcomes() {
		if a.Answer == "web-south" {
			t.Logf("the first answer from the next region came %s after the loss", a.Ended.Sub(killing))
			break
		}
	}
	if mtls, plaintext := south.accepted("mtls"), south.accepted("plaintext"); mtls == 0 || plaintext != 0 {
		t.Errorf("expected only connections with mTLS, found %d with and %d without", mtls, plaintext)
	}
}
