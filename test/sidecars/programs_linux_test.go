//go:build e2e

package sidecars

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/xdsserver"
)

// serveHTTP answers every request with the pod's name.
func (p *pod) serveHTTP(port uint16) *http.Server {
	l, err := p.Listen("tcp", fmt.Sprint(":", port))
	p.w.Must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, p.spec.Name) })}
	p.w.Cleanup(func() { _ = server.Close() })
	go server.Serve(l)
	return server
}

// serveLines speaks first, like a mail server: it sends the pod's name, and then echoes.
func (p *pod) serveLines(address string) {
	p.accept(address, func(conn net.Conn) {
		fmt.Fprintln(conn, p.spec.Name)
		_, _ = io.Copy(conn, conn)
	})
}

func (p *pod) httpClient(keepAlive bool) *http.Client {
	transport := &http.Transport{DialContext: p.DialContext, DisableKeepAlives: !keepAlive}
	p.w.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: xdsserver.Patience}
}

// get returns the status and the body of an answer on a new connection, or "failed" with the reason.
func (p *pod) get(address any, path string) string {
	return request(p.httpClient(false), http.MethodGet, address, path)
}

func request(client *http.Client, method string, address any, path string) string {
	r, _ := http.NewRequest(method, fmt.Sprint("http://", address, path), nil)
	response, err := client.Do(r)
	if err != nil {
		return "failed: " + err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "failed: " + err.Error()
	}
	return fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(body)))
}

func expect(found, prefix string) error {
	if !strings.HasPrefix(found, prefix) {
		return fmt.Errorf("expected %q, found %q", prefix, found)
	}
	return nil
}

// gets waits until a request has an answer that starts with a text.
func (p *pod) gets(address any, path, want string) {
	p.w.Helper()
	p.w.Await(fmt.Sprint(p.spec.Name, " to get ", address, path), func() error { return expect(p.get(address, path), want) })
}

// session is a connection to [pod.serveLines].
type session struct {
	net.Conn
	lines *bufio.Reader
	// server is the greeting, or "closed" if there was none.
	server string
}

func (p *pod) connect(at netip.AddrPort) *session {
	conn, err := p.DialContext(p.w.Context(), "tcp", at.String())
	if err != nil {
		return &session{server: "closed"}
	}
	p.w.Cleanup(func() { _ = conn.Close() })
	s := &session{Conn: conn, lines: bufio.NewReader(conn)}
	s.server = s.read()
	return s
}

// connects waits until a connection is greeted by a server, or is "closed".
func (p *pod) connects(at netip.AddrPort, server string) (s *session) {
	p.w.Helper()
	p.w.Await(fmt.Sprint(p.spec.Name, " to connect to ", at), func() error {
		s = p.connect(at)
		return expect(s.server, server)
	})
	return s
}

func (s *session) read() string {
	_ = s.SetDeadline(time.Now().Add(xdsserver.Patience))
	line, err := s.lines.ReadString('\n')
	var netErr net.Error
	switch {
	case errors.As(err, &netErr) && netErr.Timeout():
		return "no answer"
	case err != nil:
		return "closed"
	}
	return strings.TrimSpace(line)
}

// state is "open" or "closed".
func (s *session) state() string {
	fmt.Fprintln(s, "open")
	return s.read()
}

// accepted returns how many connections the sidecar has accepted with "mtls" or in "plaintext".
func (p *pod) accepted(how string) int {
	metrics := p.get(fmt.Sprint("127.0.0.1:", sidecar.StatusPort), "/stats/prometheus")
	found := regexp.MustCompile(`envoy_tcp_downstream_cx_total\{envoy_tcp_prefix="inbound_` + how + `"\} (\d+)`).FindStringSubmatch(metrics)
	if found == nil {
		return 0
	}
	n, _ := strconv.Atoi(found[1])
	return n
}

// sendLoad sends POST requests, which nothing repeats, on two kept connections and on new ones.
func (p *pod) sendLoad(address netip.AddrPort) *load.Load {
	var calls []load.Call
	for _, keepAlive := range []bool{true, true, false} {
		calls = append(calls, world.Request(p.httpClient(keepAlive), http.MethodPost, fmt.Sprint("http://", address, "/"), ""))
	}
	return load.StartSerial(p.w, 20*time.Millisecond, calls...)
}

// streak is how many answers in a row show where a load goes.
const streak = 30

// adminShows fails unless a page of Envoy's admin interface has a text.
func (p *pod) adminShows(path, text string) error {
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(p.dir, "admin.sock"))
	}
	page := request(&http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}, http.MethodGet, "envoy", path)
	if !strings.Contains(page, text) {
		return fmt.Errorf("expected %s in %.200s", text, page)
	}
	return nil
}
