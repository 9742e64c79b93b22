//go:build e2e

package mesh

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
)

// partner is a server outside the federation that accepts every address, and records those that it has seen. It answers with the
// caller's address: by HTTP at ports 80 and 81, by HTTPS at 443, and as a greeting at 25.
type partner struct {
	*world.Outside
	w *world.World
	// authority is its certificate in PEM, which is valid for *.example.com.
	authority string

	mu   sync.Mutex
	seen map[string]bool
}

// largeDownload is the size of the answer for /large, which exceeds the window of a tunnel.
const largeDownload = 48 << 20

// recordingListener also records the connections that never carry a request.
type recordingListener struct {
	net.Listener
	p *partner
}

func (l recordingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.p.mu.Lock()
		defer l.p.mu.Unlock()
		l.p.seen[hostOf(conn.RemoteAddr().String())] = true
	}
	return conn, err
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// newPartner must be called before any process starts, because it has the world's name server.
func newPartner(w *world.World, region string) *partner {
	p := &partner{Outside: w.Outside(region), w: w, seen: map[string]bool{}}
	p.setNames()
	listen := func(port string) net.Listener {
		listener, err := p.Listen("tcp", ":"+port)
		w.Must(err)
		w.Cleanup(func() { _ = listener.Close() })
		return recordingListener{listener, p}
	}
	sample := httptest.NewTLSServer(nil)
	sample.Close()
	p.authority = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: sample.Certificate().Raw}))
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/large" {
			_, _ = w.Write(make([]byte, largeDownload))
			return
		}
		_, _ = io.WriteString(w, hostOf(r.RemoteAddr))
	})}
	w.Cleanup(func() { _ = web.Close() })
	for _, listener := range []net.Listener{listen("80"), listen("81"), tls.NewListener(listen("443"), sample.TLS)} {
		go func() { _ = web.Serve(listener) }() // it ends by Close
	}
	go greet(listen("25"))
	return p
}

func greet(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(conn, hostOf(conn.RemoteAddr().String())+"\n")
		_ = conn.Close()
	}
}

func (p *partner) setNames(more ...string) {
	for _, name := range []string{"api", "secure", "mail", "a.files"} {
		more = append(more, name+".example.com. 5 A "+p.Address())
	}
	p.Names.Set(more...)
}

// strangers returns the addresses that it has seen besides some, and forgets all.
func (p *partner) strangers(known ...string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer clear(p.seen)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.seen)), func(address string) bool { return slices.Contains(known, address) })
}

func externalService(name, spec string) string {
	return fmt.Sprintf("{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: %s, namespace: shop}, spec: {%s}}\n---\n", name, spec)
}

// services declares each of its protocols, with more fields.
func (p *partner) services(fields string) string {
	return externalService("api", "hosts: [api.example.com], ports: [{port: 80, protocol: HTTP}, {port: 443, protocol: TLS}], "+fields) +
		externalService("secure", fmt.Sprintf("hosts: [secure.example.com], ports: [{port: 80, protocol: HTTP, tls: {caCertificates: %q}}], %s",
			p.authority, fields)) +
		externalService("files", "hosts: ['*.files.example.com'], ports: [{port: 443, protocol: TLS}], "+fields) +
		externalService("mail", "hosts: [mail.example.com], ports: [{port: 25, protocol: TCP}], networks: ["+p.Address()+"], "+fields)
}

// gateway returns the EgressGateway exit, which may reach the partner. Its exit addresses are those of some machines.
func (p *partner) gateway(fields string, machines ...*world.Machine) string {
	exits := map[string][]string{}
	for _, m := range machines {
		exits[m.Region()] = append(exits[m.Region()], m.Address())
	}
	var regions []string
	for _, region := range slices.Sorted(maps.Keys(exits)) {
		regions = append(regions, fmt.Sprintf("{name: %s, exitAddresses: [%s]}", region, strings.Join(exits[region], ", ")))
	}
	if !strings.Contains(fields, "allowedNetworks") {
		fields += ", allowedNetworks: [" + p.Address() + "]"
	}
	return fmt.Sprintf("{apiVersion: federator.dev/v1alpha1, kind: EgressGateway, metadata: {name: exit}, spec: {regions: [%s], %s}}\n---\n",
		strings.Join(regions, ", "), fields)
}

// calls returns one for each protocol, on a new connection each time. The answer is the address that the partner has seen.
func (p *partner) calls(program *world.Program, limit time.Duration) map[string]load.Call {
	client := &http.Client{Transport: &http.Transport{
		DialContext:       program.DialContext,
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // the certificate lacks the deeper name
	}}
	get := func(url string) load.Call { return world.Request(client, http.MethodGet, url, "").Within(limit) }
	greeting := load.Call(func(ctx context.Context) (string, error) {
		conn, err := program.DialContext(ctx, "tcp", "mail.example.com:25")
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(limit))
		line, err := bufio.NewReader(conn).ReadString('\n')
		return strings.TrimSpace(line), err
	})
	return map[string]load.Call{
		"HTTP":          get("http://api.example.com/"),
		"HTTP with tls": get("http://secure.example.com/"),
		"TLS":           get("https://api.example.com/"),
		"a wildcard":    get("https://a.files.example.com/"),
		"TCP":           greeting.Within(limit),
	}
}

// awaitExit waits until the calls of each protocol come from one of some machines, several times in a row.
func (p *partner) awaitExit(program *world.Program, exits ...*world.Machine) {
	p.w.Helper()
	for protocol, call := range p.calls(program, 5*time.Second) {
		p.w.Await(fmt.Sprint(protocol, " to leave through ", exits), func() error {
			for range 4 {
				answer, err := call(p.w.Context())
				if err != nil || !slices.ContainsFunc(exits, func(m *world.Machine) bool { return m.Address() == answer }) {
					return fmt.Errorf("found %q, %v", answer, err)
				}
			}
			return nil
		})
	}
}

// awaitFailure waits until the calls of each protocol fail.
func (p *partner) awaitFailure(program *world.Program) {
	p.w.Helper()
	for protocol, call := range p.calls(program, 5*time.Second) {
		p.w.Await(protocol+" to fail", func() error {
			if answer, err := call(p.w.Context()); err == nil {
				return fmt.Errorf("it came from %s", answer)
			}
			return nil
		})
	}
}

func awaitProblem(w *world.World, region, code, severity string) {
	w.Helper()
	w.Await(severity+" "+code, func() error {
		problems, err := w.Replica(region).Problems()
		if problems[code].GetSeverity() != severity {
			return fmt.Errorf("found %v, %v", problems, err)
		}
		return nil
	})
}
