//go:build e2e

package ingress

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
	"github.com/federator/federator/test/support/xdsserver"
)

// patience is how long a test waits for any condition on a busy machine.
const patience = xdsserver.Patience

func TestMain(m *testing.M) {
	parallel.Limit(4)
	fleet.Main(m)
}

// backend is a server that answers with what it has received.
type backend struct {
	name    string
	address netip.AddrPort
	server  *http.Server

	mu sync.Mutex
	// seen counts the requests to each target.
	seen map[string]int
}

// received is the answer of a backend.
type received struct {
	Backend, Host, Target, Protocol string
	// ServerName and Client are from the TLS handshake.
	ServerName, Client string
	Header             http.Header
}

// newBackend speaks HTTP/1.1 and HTTP/2, over TLS if it has a configuration.
func newBackend(t testing.TB, name string, secure *tls.Config) *backend {
	return newBackendAt(t, "127.0.0.1:0", name, secure)
}

func newBackendAt(t testing.TB, address, name string, secure *tls.Config) *backend {
	l, err := net.Listen("tcp", address)
	must.OK(t, err)
	b := &backend{name: name, address: netip.MustParseAddrPort(l.Addr().String()), seen: map[string]int{}}
	b.server = &http.Server{Handler: b, Protocols: new(http.Protocols), ErrorLog: log.New(io.Discard, "", 0)}
	b.server.Protocols.SetHTTP1(true)
	b.server.Protocols.SetUnencryptedHTTP2(true)
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	go func() { _ = b.server.Serve(l) }()
	t.Cleanup(func() { _ = b.server.Close() })
	return b
}

func (b *backend) count(target string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.seen[target]
}

// ServeHTTP obeys the query: "hang" never answers, and "fail=N" answers the first N requests to its target with 503.
// With "reset" it closes their connection instead.
func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	b.seen[r.RequestURI]++
	attempt := b.seen[r.RequestURI]
	b.mu.Unlock()
	failures, _ := strconv.Atoi(r.URL.Query().Get("fail"))
	answer := received{Backend: b.name, Host: r.Host, Target: r.RequestURI, Protocol: r.Proto, Header: r.Header}
	if r.TLS != nil {
		answer.ServerName = r.TLS.ServerName
		for _, c := range r.TLS.PeerCertificates[:min(1, len(r.TLS.PeerCertificates))] {
			answer.Client = c.Subject.CommonName
			for _, id := range c.URIs {
				answer.Client = id.String()
			}
		}
	}
	switch {
	case r.Header.Get("Upgrade") == "websocket":
		echoAfterUpgrade(w)
	case r.URL.Query().Has("hang"):
		<-r.Context().Done()
	case attempt <= failures && r.URL.Query().Has("reset"):
		panic(http.ErrAbortHandler)
	case attempt <= failures:
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		_ = json.NewEncoder(w).Encode(answer)
	}
}

func echoAfterUpgrade(w http.ResponseWriter) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	_, _ = io.Copy(conn, buffered)
}

// client sends all requests to one address.
type client struct{ transport *http.Transport }

// newClient uses TLS if it has a configuration.
func newClient(t testing.TB, address string, secure *tls.Config) client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	c := client{&http.Transport{DialContext: dial, TLSClientConfig: secure, ForceAttemptHTTP2: true, MaxIdleConnsPerHost: 64}}
	t.Cleanup(c.transport.CloseIdleConnections)
	return c
}

// answer is a response. received is empty unless a backend has sent it.
type answer struct {
	*http.Response
	received received
	body     string
}

// send makes a request, which is written as "[METHOD] URL". Each header is "NAME: VALUE".
func (c client) send(line string, headers ...string) (answer, error) {
	method, url, hasMethod := strings.Cut(line, " ")
	if !hasMethod {
		method, url = http.MethodGet, line
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return answer{}, err
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Add(name, value)
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return answer{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	a := answer{Response: response, body: string(body)}
	_ = json.Unmarshal(body, &a.received) // Envoy's own answers are not JSON
	return a, err
}

// outcome returns the name of the backend that has answered, or else the status, or "closed".
func (c client) outcome(line string, headers ...string) string {
	switch a, err := c.send(line, headers...); {
	case err != nil:
		return "closed"
	case a.received.Backend != "":
		return a.received.Backend
	default:
		return strconv.Itoa(a.StatusCode)
	}
}

func (c client) expect(t testing.TB, want, line string, headers ...string) {
	t.Helper()
	if got := c.outcome(line, headers...); got != want {
		t.Errorf("%s %q: got %s, want %s", line, headers, got, want)
	}
}

func (c client) await(t testing.TB, want, line string) {
	t.Helper()
	await.Until(t, patience, line, func() error { return expected(want, c.outcome(line)) })
}

func expected(want, got string) error {
	if got != want {
		return fmt.Errorf("got %s, want %s", got, want)
	}
	return nil
}

func (c client) must(t testing.TB, line string, headers ...string) answer {
	t.Helper()
	a, err := c.send(line, headers...)
	must.OK(t, err)
	return a
}

// webSocket is an upgraded connection to a backend.
type webSocket struct {
	net.Conn
	reader *bufio.Reader
}

func openWebSocket(t testing.TB, address, host string, secure *tls.Config) webSocket {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	must.OK(t, err)
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	t.Cleanup(func() { _ = conn.Close() })
	must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
	_, err = fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", host)
	must.OK(t, err)
	w := webSocket{conn, bufio.NewReader(conn)}
	response, err := http.ReadResponse(w.reader, nil)
	must.OK(t, err)
	if response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("the upgrade got %s", response.Status)
	}
	return w
}

func (w webSocket) ping() error {
	_ = w.SetDeadline(time.Now().Add(patience))
	if _, err := io.WriteString(w, "ping\n"); err != nil {
		return err
	}
	_, err := w.reader.ReadString('\n')
	return err
}

// route returns an HTTPRoute of the Gateway shop/edge for one host name, or for all.
func route(name, host string, rules ...string) string {
	if host != "" {
		host = strconv.Quote(host)
	}
	const format = "\n---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: %s}, " +
		"spec: {parentRefs: [{kind: Gateway, name: edge}], hostnames: [%s], rules: [{%s}]}}\n"
	return fmt.Sprintf(format, name, host, strings.Join(rules, "}, {"))
}

// to returns the backends of a rule that has one.
func to(service string) string { return "backendRefs: [{name: " + service + ", port: 80}]" }

// at returns the match of a rule for a prefix.
func at(path string) string { return "matches: [{path: {value: " + path + "}}], " }

// gateway returns the Gateway shop/edge.
func gateway(listeners ...string) string {
	return "\n---\n{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: edge}, " +
		"spec: {gatewayClassName: federator, listeners: [{" + strings.Join(listeners, "}, {") + "}]}}\n"
}

func withListenerSets(gateway string) string {
	return strings.Replace(gateway, "listeners:", "allowedListeners: {namespaces: {from: All}}, listeners:", 1)
}

const (
	httpListener  = "name: http, port: 8080, protocol: HTTP"
	httpsListener = "name: https, port: 8443, protocol: HTTPS, tls: {certificateRefs: [{name: site}]}"
)

// link forwards TCP connections, and can interrupt them.
type link struct {
	address string
	mu      sync.Mutex
	open    []net.Conn
}

func newLink(t testing.TB, target string) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	l := &link{address: listener.Addr().String()}
	t.Cleanup(func() { l.cut(func() { _ = listener.Close() }) })
	go func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			l.forward(from, target)
		}
	}()
	return l
}

func (l *link) forward(from net.Conn, target string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	onward, err := net.Dial("tcp", target)
	if err != nil {
		_ = from.Close()
		return
	}
	l.open = append(l.open, from, onward)
	go func() { _, _ = io.Copy(from, onward) }()
	go func() { _, _ = io.Copy(onward, from) }()
}

// cut closes all connections, and forwards no new one until meanwhile has returned.
func (l *link) cut(meanwhile func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.open {
		_ = conn.Close()
	}
	l.open = nil
	meanwhile()
}
