//go:build e2e

package world_test

import (
	"io"
	"strings"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(4)
	world.Main(m, burnRole, allocateRole, echoRole)
}

const ingress = `
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: edge},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: www},
  spec: {parentRefs: [{name: edge}],
    rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: plain, port: 8080}]}]}}
`

func TestEveryPartOfAWorldCarriesCalls(t *testing.T) {
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west", Network: "a", Gateways: 1}, world.Region{Name: "east", Network: "b", Gateways: 1})
	caller := w.Machine("west", "caller")
	client := caller.AsCaller("shop/frontend").Program("--mesh")
	plain := w.Machine("west", "plain").As("shop/plain").Serve("shop/plain", 8080, "no sidecar")

	w.Step("a server without a sidecar answers in plaintext", func() {
		capture := w.Capture("no sidecar")
		w.AwaitAnswer(client.Get(world.URL("shop/plain", 8080)), "no sidecar")
		if len(capture.Plaintext()) == 0 {
			w.Error("the capture has not seen the answer")
		}
	})
	w.Step("an ingress gateway", func() {
		w.Apply(ingress)
		edge := w.Machine("west", "edge")
		edge.IngressGateway(world.Ingress{Gateway: "shop/edge"})
		w.AwaitAnswer(w.Outside("west").Get(edge.URL(8080)), "no sidecar")
	})
	w.Step("a name of the outside", func() {
		outside := w.Outside("west")
		outside.ServeText(80, "outside")
		outside.Names.Set("api.example. 1 A " + outside.Address())
		w.AwaitAnswer(client.Get("http://api.example"), "outside")
		if err := world.Expect(client.Get("http://missing.example"), ""); err == nil || !strings.Contains(err.Error(), "no such host") {
			w.Errorf("expected the program's error, found %v", err)
		}
	})
	w.Step("a program's listener is behind its sidecar, and behind the gateways", func() {
		far := w.Machine("east", "far")
		far.CutFrom(caller)
		server := far.As("shop/mail").Program("--mesh", "--service", "shop/mail", "--port", "smtp=25", "--check", "none")
		listener, err := server.Listen("tcp", ":25")
		w.Must(err)
		defer listener.Close()
		go accept(listener, func(conn io.ReadWriter) { _, _ = io.WriteString(conn, "a greeting") })
		capture := w.Capture("a greeting")
		w.AwaitAnswer(readAll(client, "mail.shop.svc.clusterset.local:25"), "a greeting")
		if flows := capture.Plaintext(); len(flows) > 0 {
			w.Errorf("the greeting was readable from %v", flows)
		}
	})
	w.Step("a replica and a server return after a loss of power", func() {
		replica := w.Replica("west")
		home := w.Machine("west", "west-0")
		for _, m := range []*world.Machine{home, plain.Machine} {
			m.PowerOff()
			m.PowerOn()
		}
		replica.Start()
		plain.Restart()
		plain.AwaitRegistration("shop/plain")
		w.AwaitAnswer(client.Get(world.URL("shop/plain", 8080)), "no sidecar")
	})
}

func TestAWorldOnLoopbackServes(t *testing.T) {
	t.Parallel()
	w := world.OnLoopback(t)
	w.Federate(world.Region{Name: "west"})
	server := w.NewMachine("west")
	server.As("shop/web").Serve("shop/web", 8080, "hello")
	w.Must(world.Expect(w.NewMachine("west").Get(server.URL(8080)), "hello"))
}
