//go:build e2e

package machines

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

// callWithin limits one call, so that a client which dials a removed endpoint is soon asked again.
const callWithin = 3 * time.Second

// client is one way to depend on the replicas of the region west.
type client struct {
	name    string
	machine *world.Machine
	// follows returns nil if it has heard that a server is the only endpoint of [checkout].
	follows func(server *machine) error
	// restart starts it with a new bootstrap. It is nil if the client must find new replicas by itself.
	restart func()
}

func calls(call load.Call) func(*machine) error {
	return func(server *machine) error { return world.Expect(call.Within(callWithin), server.ip) }
}

const edge = `
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: edge},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: www},
  spec: {parentRefs: [{name: edge}],
    rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: checkout, port: 8080}]}]}}
`

// startClients starts one client of each kind that machines can have.
func (w site) startClients() []client {
	w.Apply(edge)
	return []client{
		w.meshed("a program that only calls", w.Machine("west", "caller").AsCaller("shop/caller")),
		w.meshed("a program with a service", w.Machine("west", "mail").As("shop/mail"),
			"--service", "shop/mail", "--port", "smtp=25", "--check", "none"),
		w.relayed(),
		w.keeper("fetch", "--renew", "--out", w.Path("svid")),
		w.keeper("serve", "--listen", filepath.Join(w.Path("api"), "s")),
		w.proxyless(),
		w.explicitEnvoy(),
		w.ingressGateway(),
		w.eastWestGateway(),
		{name: "the DNS of another region", follows: func(server *machine) error { return inDNS(w.Replica("east"), checkout, server) }},
	}
}

func (w site) meshed(name string, wl *world.Workload, flags ...string) client {
	program := wl.Program(append([]string{"--mesh", "--envoy-concurrency", "1"}, flags...)...)
	return client{name: name, machine: wl.Machine, follows: calls(program.Get(world.URL(checkout, 8080)))}
}

func (w site) startGRPC(m *world.Machine, flags ...string) *world.Process {
	cmd := m.Command(world.Self(grpcCallerRole)...)
	bootstrap := w.Admin("west", append([]string{"xds", "bootstrap"}, flags...)...)
	cmd.Env = append(cmd.Env, "GRPC_XDS_BOOTSTRAP="+w.File("bootstrap.json", bootstrap))
	return m.Launch("grpc", cmd)
}

func (w site) relayed() client {
	m := w.Machine("west", "relayed")
	certificate := m.SVID("shop/relayed")
	args := []string{w.Binary(), "xds", "relay", "--svid", certificate, "--listen", "17444"}
	for _, r := range w.Replicas("west") {
		args = append(args, "--server", strings.Replace(r.Peer, ":7443", ":7444", 1))
	}
	m.Launch("relay", m.Command(args...))
	w.startGRPC(m, "--svid", certificate, "--relay", "17444")
	return client{name: "gRPC behind a relay", machine: m, follows: calls(m.Get(m.URL(8000)))}
}

// keeper runs "svid VERB" with a token. It follows the replicas if its state directory still leads to a certificate.
func (w site) keeper(verb string, flags ...string) client {
	wl := w.Machine("west", verb).AsCaller("shop/" + verb)
	args := append([]string{w.Binary(), "svid", verb, "--join", wl.Token, "--state", wl.State}, flags...)
	wl.Launch("svid", wl.Command(args...)).Await("the token to be redeemed", func() error {
		_, err := os.Stat(filepath.Join(wl.State, "machine.json"))
		return err
	})
	return client{name: "svid " + verb, machine: wl.Machine, follows: func(*machine) error {
		state, out := w.Path("state"), w.Path("svid")
		if err := wl.Exec("cp", "-a", wl.State, state).Failure(); err != nil { // the process must learn by itself
			return err
		}
		if err := wl.Exec(w.Binary(), "svid", "fetch", "--state", state, "--out", out, "--timeout", "10s").Failure(); err != nil {
			return err
		}
		_, err := os.Stat(filepath.Join(out, svid.CertificateFile))
		return err
	}}
}

// withBootstrap returns a client whose bootstrap lists the replicas.
func withBootstrap(name string, m *world.Machine, start func() *world.Process, follows func(*machine) error) client {
	process := start()
	return client{name: name, machine: m, follows: follows, restart: func() {
		process.Kill()
		process = start()
	}}
}

func (w site) proxyless() client {
	m := w.Machine("west", "grpc")
	start := func() *world.Process { return w.startGRPC(m, "--svid", m.SVID("shop/grpc")) }
	return withBootstrap("gRPC", m, start, calls(m.Get(m.URL(8000))))
}

func (w site) explicitEnvoy() client {
	m := w.Machine("west", "envoy")
	listen := m.Address() + ":15001"
	start := func() *world.Process {
		bootstrap := w.Admin("west", "xds", "bootstrap", "--envoy", "--svid", m.SVID("shop/envoy"), "--listen", listen)
		return m.Envoy("envoy", bootstrap, envoyprocess.Flags()...)
	}
	return withBootstrap("Envoy", m, start, calls(get(&http.Client{Transport: &http.Transport{DialContext: m.DialContext}}, listen)))
}

func (w site) ingressGateway() client {
	m := w.Machine("west", "edge")
	start := func() *world.Process { return m.IngressGateway(world.Ingress{Gateway: "shop/edge"}) }
	return withBootstrap("an ingress gateway", m, start, calls(m.Get(m.URL(8080))))
}

func (w site) eastWestGateway() client {
	m := w.Machine("west", "gateway")
	start := func() *world.Process { return m.EastWestGateway(world.Gateway{Name: "gateway"}) }
	return withBootstrap("an east-west gateway", m, start, func(*machine) error { return isXDSClient(w.Replica("west"), m) })
}

func isXDSClient(r *fleet.Replica, m *world.Machine) error {
	listed := r.CLI("xds", "clients", "-o", "json")
	if !strings.Contains(listed.Out, `"`+m.Address()+":") {
		return fmt.Errorf("no replica has a client at %s: %v", m.Address(), listed.Failure())
	}
	return nil
}

// lostClients returns the subjects of the problems that name a lost client.
func lostClients(r *fleet.Replica) (string, error) {
	var found pb.CheckResponse
	result := r.CLI("check", "-o", "json")
	if err := protojson.Unmarshal([]byte(result.Out), &found); err != nil {
		return "", fmt.Errorf("%w: %s", err, result.Err)
	}
	var subjects []string
	for _, p := range found.GetProblems() {
		if p.GetCode() == "xds-client-lost" {
			subjects = append(subjects, p.GetSubject())
		}
	}
	return strings.Join(subjects, "\n"), nil
}
