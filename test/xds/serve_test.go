//go:build e2e

package xds

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// echoProgram is a TCP server without TLS. It sends a greeting first, as MySQL and SMTP do,
// and then returns what it receives.
type echoProgram struct {
	net.Listener
	mu   sync.Mutex
	open map[net.Conn]bool
}

func startEcho(t testing.TB, address, greeting string) *echoProgram {
	l, err := net.Listen("tcp", address)
	must.OK(t, err)
	p := &echoProgram{Listener: l, open: map[net.Conn]bool{}}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			p.track(conn, true)
			go func() {
				defer conn.Close()
				defer p.track(conn, false)
				fmt.Fprintln(conn, greeting)
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	return p
}

func (p *echoProgram) track(conn net.Conn, open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[conn] = open
	if !open {
		delete(p.open, conn)
	}
}

func (p *echoProgram) connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.open)
}

// session is one connection to an echoProgram.
type session struct {
	net.Conn
	lines    *bufio.Reader
	greeting string
}

// openSession connects with the SVID in a directory, or in plaintext if svid is empty.
func openSession(t testing.TB, at netip.AddrPort, svid string) (*session, error) {
	conn, err := net.Dial("tcp", at.String())
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = conn.Close() })
	if svid != "" {
		conn = tls.Client(conn, xdsserver.Showing(svid))
	}
	s := &session{Conn: conn, lines: bufio.NewReader(conn)}
	must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
	if _, err = fmt.Fprintln(s, "first"); err == nil { // a TLS port rejects this at once
		s.greeting, err = s.lines.ReadString('\n')
	}
	if err == nil {
		err = s.expect("first")
	}
	return s, err
}

func awaitSession(t testing.TB, at netip.AddrPort, svid string) (s *session) {
	t.Helper()
	await.Until(t, patience, "a connection to the program", func() (err error) {
		s, err = openSession(t, at, svid)
		return err
	})
	return s
}

func (s *session) expect(want string) error {
	line, err := s.lines.ReadString('\n')
	if err == nil && line != want+"\n" {
		err = fmt.Errorf("expected %q, found %q", want, line)
	}
	return err
}

func (s *session) roundTrip() error {
	_ = s.SetDeadline(time.Now().Add(patience)) // the write reports a closed connection
	if _, err := fmt.Fprintln(s, "ping"); err != nil {
		return err
	}
	return s.expect("ping")
}

// stopsWorking uses the connection until it fails.
func (s *session) stopsWorking(t testing.TB) {
	t.Helper()
	await.Until(t, patience, "a connection in use to be closed", func() error {
		if s.roundTrip() == nil {
			return errors.New("it still works")
		}
		return nil
	})
}

// awaitClose waits, without sending anything, until the peer closes the connection.
func awaitClose(t testing.TB, conn net.Conn) {
	t.Helper()
	must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("expected the idle connection to be closed, found it open")
	}
}

// sidecar is an echoProgram behind an Envoy with --serve, as the endpoint of shop/checkout.
type sidecar struct {
	*xdsserver.Server
	program  *echoProgram
	endpoint netip.AddrPort
	set      *catalog.EndpointSet
	config   bootstrap.Document
}

func newSidecar(t testing.TB) *sidecar {
	s := &sidecar{Server: xdsserver.New(t), program: startEcho(t, freeAddress(t).String(), "near"), endpoint: freeAddress(t)}
	s.set = offering(xdsserver.Set("shop/checkout", "west", s.endpoint.String()))
	s.Export(s.set)
	program := netip.MustParseAddrPort(s.program.Addr().String())
	s.config = envoyConfig(t, s.Bootstrap("shop/checkout"), xdsenvoy.Proxy{Serve: map[netip.AddrPort]netip.AddrPort{s.endpoint: program}})
	return s
}

func (s *sidecar) allow(callers ...string) {
	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: callers})
}

func (s *sidecar) svid(workload string) string { return s.SVID(workload, time.Now()) }

func TestServeClosesOnlyConnectionsThatAreNoLongerAllowed(t *testing.T) {
	t.Parallel()
	s := newSidecar(t)
	runEnvoy(t, asJSON(t, s.config), s.endpoint)
	idlePlaintext := awaitSession(t, s.endpoint, "")
	s.allow("shop/frontend", "shop/batch")
	frontend, idleBatch := awaitSession(t, s.endpoint, s.svid("shop/frontend")), awaitSession(t, s.endpoint, s.svid("shop/batch"))
	for _, stranger := range []string{"shop/front", "shop/frontend2", "bank/vault"} {
		if _, err := openSession(t, s.endpoint, s.svid(stranger)); err == nil {
			t.Errorf("expected %s to be refused", stranger)
		}
	}

	s.allow("shop/frontend", "shop/batch", "bank/vault")
	vault := awaitSession(t, s.endpoint, s.svid("bank/vault"))
	s.Object(catalog.KindMTLS, "shop/checkout", map[string][]string{"callers": {"shop/frontend", "bank/*"}, "subsumed": {"bank/vault"}})
	awaitSession(t, s.endpoint, s.svid("bank/teller"))

	awaitClose(t, idlePlaintext)
	awaitClose(t, idleBatch) // the drain time of every change above has now passed
	if _, err := openSession(t, s.endpoint, s.svid("shop/batch")); err == nil {
		t.Error("expected the removed caller to be refused")
	}
	if err := errors.Join(frontend.roundTrip(), vault.roundTrip()); err != nil {
		t.Errorf("expected the connections of allowed callers to stay open, found %v", err)
	}
}

func TestServeStopsConnectionsInUseWithoutTheDrainTimeFlag(t *testing.T) {
	t.Parallel()
	s := newSidecar(t)
	runEnvoyWith(t, asJSON(t, s.config), s.endpoint)
	plaintext := awaitSession(t, s.endpoint, "")
	s.allow("shop/batch")
	batch := awaitSession(t, s.endpoint, s.svid("shop/batch"))
	plaintext.stopsWorking(t)
	s.allow("shop/frontend")
	awaitSession(t, s.endpoint, s.svid("shop/frontend"))
	batch.stopsWorking(t)

	// The listeners of the first policy are still draining when the second one arrives.
	s.Object(catalog.KindMTLS, "shop/checkout", nil)
	awaitSession(t, s.endpoint, "")
	s.allow("shop/batch")
	awaitSession(t, s.endpoint, s.svid("shop/batch"))
}

func TestServeConnectsToTheProgramOnlyAfterTheHandshake(t *testing.T) {
	t.Parallel()
	s := newSidecar(t)
	s.allow("shop/frontend")
	runEnvoy(t, asJSON(t, s.config), s.endpoint)
	svid := s.svid("shop/frontend")
	must.OK(t, awaitSession(t, s.endpoint, svid).Close())
	const bare = 5
	for range bare {
		conn, err := net.Dial("tcp", s.endpoint.String())
		must.OK(t, err)
		defer conn.Close()
	}
	caller := awaitSession(t, s.endpoint, svid) // Envoy accepted it after the bare connections
	if n := s.program.connections(); n > bare {
		t.Errorf("expected only the caller and health checks at the program, found %d connections", n)
	}

	// A large transfer and a half-close pass through all of Envoy's internal connections.
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<18)
	go func() {
		_, _ = caller.Write(sent) // the comparison below reports a failure
		_ = caller.Conn.(*tls.Conn).CloseWrite()
	}()
	if received, err := io.ReadAll(caller.lines); !bytes.Equal(received, sent) {
		t.Errorf("expected %d bytes back, found %d, %v", len(sent), len(received), err)
	}
}

// checkReports waits until the tcp check of the endpoint gives one result three times in a row.
func (s *sidecar) checkReports(t testing.TB, healthy bool) {
	t.Helper()
	set := *s.set
	set.Check = &catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Second}
	await.Until(t, patience, fmt.Sprint("the tcp check to report healthy=", healthy), func() error {
		for range 3 {
			if err := probe.NewChecker().Once(t.Context(), probe.Targets(&set)[0]); (err == nil) != healthy {
				return fmt.Errorf("found %v", err)
			}
		}
		return nil
	})
}

func TestTheTCPCheckSeesADeadProgramBehindServe(t *testing.T) {
	t.Parallel()
	s := newSidecar(t)
	runEnvoy(t, asJSON(t, s.config), s.endpoint)
	for _, svid := range []string{"", s.svid("shop/frontend")} {
		if svid != "" {
			s.allow("shop/frontend")
		}
		awaitSession(t, s.endpoint, svid)
		s.checkReports(t, true)
		must.OK(t, s.program.Close())
		s.checkReports(t, false)
		s.program = startEcho(t, s.program.Addr().String(), "near")
		s.checkReports(t, true)
	}
}

// The handshake must fail while the program is down. Otherwise the caller's Envoy would take
// the connection for established and would not try another endpoint.
func TestServeFailsTheHandshakeWhileTheProgramIsDown(t *testing.T) {
	t.Parallel()
	s := newSidecar(t)
	s.allow("shop/frontend")
	runEnvoy(t, asJSON(t, s.config), s.endpoint)
	svid := s.svid("shop/frontend")
	established := awaitSession(t, s.endpoint, svid)
	must.OK(t, s.program.Close())
	await.Until(t, patience, "the TLS handshake to fail", func() error {
		conn, err := tls.Dial("tcp", s.endpoint.String(), xdsserver.Showing(svid))
		if err != nil {
			return nil
		}
		return errors.Join(errors.New("it succeeds"), conn.Close())
	})
	must.OK(t, established.roundTrip()) // a program that shuts down gracefully can finish its work
}
