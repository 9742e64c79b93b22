//go:build e2e

package globalfailover

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/requests"
)

const httpsGateway = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: web}
spec:
  gatewayClassName: federator
  addresses: [%s]
  listeners: [{name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: www.app-example.com}]}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: www}
spec:
  parentRefs: [{name: web}]
  hostnames: [www.app.example.com]
  rules: [{backendRefs: [{name: checkout, port: 80}]}]
`

// edge is three regions in network namespaces. Each has a backend, an HTTPS gateway, and a client on the internet.
type edge struct {
	*world.World
	ca                  *ingresstest.Authority
	config              string
	west, central, east *edgeRegion
}

type edgeRegion struct {
	name            string
	client, gateway *world.Machine
	backend         backend
	envoy           *world.Process
	// certificates is the directory of the gateway's files, and public the address that it should have in DNS.
	certificates, public string
}

func (w *edge) regions() []*edgeRegion { return []*edgeRegion{w.west, w.central, w.east} }

// newEdge takes further fields of publicDNS.
func newEdge(t *testing.T, fields ...string) *edge {
	w := &edge{
		World:   world.New(t, "us-west", "eu-central", "asia-east"),
		ca:      ingresstest.NewAuthority(t),
		west:    &edgeRegion{name: "us-west"},
		central: &edgeRegion{name: "eu-central"},
		east:    &edgeRegion{name: "asia-east"},
	}
	w.Patience = time.Minute
	config := "publicDNS:\n  zone: app.example.com\n  listen: [':8653']\n  nameServers: [ns.example.com]\n  clients:\n"
	for _, r := range w.regions() {
		r.client = w.Machine(r.name, "client")
		r.gateway = w.Machine(r.name, "gateway")
		r.backend.machine = w.Machine(r.name, "backend")
		r.backend.Server = r.backend.machine.ServeText(8080, r.name)
		r.certificates = w.Path("certificates")
		config += fmt.Sprintf("    %s: [%s/32]\n", r.name, r.client.Address())
		w.Serve(r.name, fmt.Sprintf(`services: [{name: shop/checkout, ports: [{name: http, port: 80}], check: {http: {path: /}},
  endpoints: [{address: %s, ports: {http: 8080}}]}]`, r.backend.machine.Address()))
	}
	for _, field := range fields {
		config += "  " + field + "\n"
	}
	w.config = w.File("public.yaml", config)
	w.Federate(world.Region{Name: w.west.name, Replicas: 2}, world.Region{Name: w.central.name}, world.Region{Name: w.east.name})
	for _, r := range w.Replicas("") {
		r.Stop()
		r.Start("--config", w.config)
		r.Ready()
	}
	w.Apply(requests.PolicyDocument("default", "{regionOrder: [us-west, eu-central, asia-east], ramp: 0s}"))
	w.Apply(fmt.Sprintf(httpsGateway, ""))
	for _, r := range w.regions() {
		w.install(r, w.validCertificate())
		w.startEnvoy(r)
	}
	w.Await("each client to get the gateway of its region", func() error { return w.leadsTo(w.west, w.central, w.east) })
	return w
}

func (w *edge) validCertificate() ingress.KeyPair {
	return w.ca.IssueUntil(time.Now().AddDate(0, 0, 30), "www", host)
}

func (w *edge) install(r *edgeRegion, pair ingress.KeyPair) {
	dir := filepath.Join(r.certificates, "shop", "www.app-example.com")
	w.Must(os.MkdirAll(dir, 0o700))
	w.Must(os.WriteFile(filepath.Join(dir, "tls.key"), pair.Key, 0o600))
	w.Must(os.WriteFile(filepath.Join(dir, "tls.crt"), pair.Chain, 0o600))
}

// startEnvoy replaces the Envoy of a region by one with a new bootstrap, and returns when that is ready.
func (w *edge) startEnvoy(r *edgeRegion, flags ...string) {
	if r.envoy != nil {
		r.envoy.Kill()
	}
	flags = append(flags, "--certificates", r.certificates)
	r.envoy = r.gateway.IngressGateway(world.Ingress{Gateway: "shop/web", Flags: flags, EnvoyFlags: envoyprocess.IngressFlags()})
	r.public = r.gateway.Address()
	w.awaitReady(r)
}

func (w *edge) awaitReady(r *edgeRegion) {
	r.envoy.Await("Envoy to be ready", func() error {
		_, err := r.client.Get(r.gateway.URL(ingress.StatusPort) + ingress.ReadyPath)(context.Background())
		return err
	})
}

// forward makes a new machine a load balancer in front of a region's gateway, until the result is closed.
func (w *edge) forward(r *edgeRegion) (address string, balancer io.Closer) {
	m := w.NewMachine(r.name)
	l, err := m.Listen("tcp", m.Address()+":443")
	w.Must(err)
	w.Cleanup(func() { _ = l.Close() })
	to := r.gateway.Address() + ":443"
	relay := func(from net.Conn) {
		defer from.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		upstream, err := m.DialContext(ctx, "tcp", to)
		if err != nil {
			return
		}
		defer upstream.Close()
		_ = upstream.SetDeadline(time.Now().Add(5 * time.Second))
		go func() {
			_, _ = io.Copy(upstream, from)
			_ = upstream.Close()
		}()
		_, _ = io.Copy(from, upstream)
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go relay(conn)
		}
	}()
	return m.Address(), l
}

// leadsTo checks that every live name server gives the client of each region only the gateway of the region at the
// same position, and that these complete an HTTPS request.
func (w *edge) leadsTo(want ...*edgeRegion) error {
	for i, r := range w.regions() {
		for _, server := range w.Replicas("") {
			if !server.Running() {
				continue
			}
			found, err := fleet.LookupFrom(r.client, publicAddress(server), host+".")
			if err != nil {
				return fmt.Errorf("%s: %w", server, err)
			}
			if !slices.Equal(found, []string{want[i].public}) {
				return fmt.Errorf("%s gives the client in %s %v; expected %s of %s", server, r.name, found, want[i].public, want[i].name)
			}
		}
	}
	for i, r := range w.regions() {
		if err := w.request(r.client, want[i].public); err != nil {
			return fmt.Errorf("the gateway of %s: %w", want[i].name, err)
		}
	}
	return nil
}

func (w *edge) request(from *world.Machine, address string) error {
	transport := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{RootCAs: w.ca.Pool},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return from.DialContext(ctx, "tcp", address+":443")
		},
	}
	client := &http.Client{Timeout: 5 * time.Second, Transport: transport}
	_, err := world.Request(client, http.MethodGet, "https://"+host+"/", "")(context.Background())
	return err
}
