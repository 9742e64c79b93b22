//go:build e2e

package sidecars

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/test/internal/load"
)

// marker is the body of every request of a meshed pod, and of every answer.
const marker = "card-4111111111111111"

// encrypted has a server with a permissive port and a strict one, and its callers. test/encryption does the same for machines.
type encrypted struct {
	networks
	near, far, stranger, server *pod
	// meshed are the calls by every address that leads to the server, and plaintext those of the stranger to the strict port.
	meshed, plaintext []load.Call
}

const permissivePort, strictPort = 80, 81

func TestNothingSecretOfPodsIsReadable(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("FEDERATOR_SEED: %v", err)
	}
	t.Logf("FEDERATOR_SEED=%d", seed)
	e := newEncrypted(t)
	events := []struct {
		name string
		play func(goOn func())
	}{
		{"the server terminates", e.terminate},
		{"the server's replica restarts while it is unready", e.restartReplica},
		{"the rules are written again", e.rewriteRules},
		{"connections are not tracked", e.stopTracking},
	}
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(events)) {
		e.during(events[i].name, events[i].play)
	}
}

func newEncrypted(t *testing.T) *encrypted {
	n := newNetworks(t)
	e := &encrypted{
		networks: n,
		near:     n.east.meshed("shop/near"),
		far:      n.west.meshed("shop/far"),
		stranger: n.east.pod("shop/stranger"),
		server:   n.east.meshed("shop/server"),
	}
	ports := []uint16{permissivePort, strictPort}
	names := []string{"permissive", "strict"}
	for _, w := range []*site{n.west, n.east} {
		w.Object(catalog.KindMTLS, "shop/strict", catalog.MTLS{})
	}
	for i, clustersetIP := range n.export(e.server, "http", names, ports) {
		e.server.serveMarker(ports[i])
		clusterIP := n.east.service("shop/"+names[i], "http", ports[i], e.server)
		e.meshed = slices.Concat(e.meshed, e.far.post(clustersetIP, marker), e.near.post(clusterIP, marker),
			e.near.post(e.server.port(ports[i]), marker), e.server.post(clusterIP, marker))
	}
	e.plaintext = e.stranger.post(e.server.port(strictPort), "")
	e.east.Await("the strict port to refuse plaintext", func() error {
		return expect(e.stranger.get(e.server.port(strictPort), "/"), "failed")
	})
	e.awaitAnswers()
	return e
}

func (p *pod) serveMarker(port uint16) {
	l, err := p.Listen("tcp", fmt.Sprint(":", port))
	p.w.Must(err)
	answer := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, marker) }
	server := &http.Server{Handler: http.HandlerFunc(answer), Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	p.w.Cleanup(func() { _ = server.Close() })
	go server.Serve(l)
}

// post returns a call in HTTP/1 and one in HTTP/2, which each send a body on a new connection.
func (p *pod) post(at netip.AddrPort, body string) (calls []load.Call) {
	for _, http2 := range []bool{false, true} {
		transport := &http.Transport{DialContext: p.DialContext, DisableKeepAlives: true, Protocols: new(http.Protocols)}
		transport.Protocols.SetHTTP1(!http2)
		transport.Protocols.SetUnencryptedHTTP2(http2)
		client := &http.Client{Transport: transport, Timeout: 3 * time.Second}
		calls = append(calls, func(context.Context) (string, error) {
			response, err := client.Post(fmt.Sprint("http://", at), "text/plain", strings.NewReader(body))
			if err != nil {
				return "", err
			}
			defer response.Body.Close()
			answer, err := io.ReadAll(response.Body)
			return string(answer), cmp.Or(err, expect(string(answer), marker))
		})
	}
	return calls
}

func (e *encrypted) awaitAnswers() {
	for _, call := range e.meshed {
		e.east.AwaitAnswer(call, marker)
	}
}

// during plays an event under all calls. The event calls goOn in each state that it wants to be called in.
func (e *encrypted) during(name string, play func(goOn func())) {
	w := e.east
	capture := w.Capture(marker)
	meshed := load.StartSerial(w, 200*time.Millisecond, e.meshed...)
	plaintext := load.StartSerial(w, 50*time.Millisecond, e.plaintext...)
	play(func() { meshed.AwaitMore(2 * len(e.meshed)) })
	e.awaitAnswers()
	meshed.Stop()
	if calls := plaintext.Stop(); len(calls.Failures()) < len(calls) {
		w.Errorf("%s: the strict port has answered %d of %d plaintext calls", name, len(calls)-len(calls.Failures()), len(calls))
	}
	if flows := capture.Plaintext(); len(flows) > 0 {
		w.Errorf("%s: the marker was readable on %d connections, first on %v", name, len(flows), flows[0])
	}
}

// setEndpoints gives the server a state in all its Services, or removes it from them.
func (e *encrypted) setEndpoints(states ...localcatalog.State) {
	for _, s := range e.east.services {
		s.Endpoints = nil
		for _, state := range states {
			ports := map[string]uint16{"http": s.Ports[0].Number}
			s.Endpoints = append(s.Endpoints, localcatalog.Endpoint{Address: e.server.IP(), Ports: ports, Pod: e.server.spec.UID, State: state})
		}
		e.east.setService(s)
	}
}

func (e *encrypted) terminate(goOn func()) {
	defer e.setEndpoints(localcatalog.Ready)
	for _, states := range [][]localcatalog.State{{localcatalog.Terminating}, {localcatalog.NotReady}, nil} {
		e.setEndpoints(states...)
		goOn()
	}
}

func (e *encrypted) restartReplica(goOn func()) {
	defer e.setEndpoints(localcatalog.Ready)
	e.setEndpoints(localcatalog.NotReady)
	e.east.replica.Load().Stop()
	goOn()
	e.east.startReplica()
	goOn()
}

func (e *encrypted) rewriteRules(goOn func()) {
	for _, p := range []*pod{e.near, e.far, e.server} {
		p.capture()
	}
	goOn()
}

func (e *encrypted) stopTracking(goOn func()) {
	rules := e.east.File("raw.nft", fmt.Sprintf(`table inet raw {
		chain output { type filter hook output priority raw; tcp dport %[1]d tcp flags syn notrack; }
		chain prerouting { type filter hook prerouting priority raw; tcp dport %[1]d tcp flags syn notrack; }
	}`, strictPort))
	for _, p := range []*pod{e.near, e.server} {
		p.Exec("nft", "-f", rules).OK(e.east)
		goOn()
		p.Exec("nft", "delete", "table", "inet", "raw").OK(e.east)
	}
}
