package identity

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
)

// The test servers require a client certificate for mutualALPN, and none for enrolALPN.
const mutualALPN, enrolALPN = "h2", "fed-enroll"

// echoServer echoes on loopback until the test ends; errs gets each handshake's outcome.
type echoServer struct {
	addr string
	errs chan error
	wait sync.WaitGroup
}

func serveEcho(t *testing.T, conf *tls.Config, track func(*tls.Conn) func()) *echoServer {
	t.Helper()
	l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	s := &echoServer{addr: l.Addr().String(), errs: make(chan error, 256)}
	s.wait.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.wait.Go(func() { s.echo(tls.Server(conn, conf), track) })
		}
	})
	t.Cleanup(func() { _ = l.Close(); s.wait.Wait() })
	return s
}

func (s *echoServer) echo(conn *tls.Conn, track func(*tls.Conn) func()) {
	defer conn.Close()
	err := conn.Handshake()
	s.errs <- err
	if err != nil {
		return
	}
	if track != nil {
		defer track(conn)()
	}
	_, _ = io.Copy(conn, conn)
}

// dial makes a connection and proves that both sides accepted it.
func (s *echoServer) dial(t *testing.T, conf *tls.Config) (*tls.Conn, error) {
	t.Helper()
	raw := must.Get(net.Dial("tcp", s.addr))
	conn := tls.Client(raw, conf)
	t.Cleanup(func() { _ = conn.Close() })
	err := conn.Handshake()
	if err == nil {
		err = ping(conn)
	}
	return conn, errors.Join(err, <-s.errs)
}

func ping(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return err
	}
	if _, err := conn.Write([]byte("x")); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

func (w *world) tls(s *Source) TLS {
	return TLS{Source: s, Verifier: w.verifier, Now: func() time.Time { return w.now }}
}

// The replica asia-east/b connects to us-west/a. Each must see the other's identity on the connection.
func TestTLSAuthenticatesBothSides(t *testing.T) {
	w := newWorld(t, time.Now())
	server, client := w.replica(w.west, "a", defaultTTL), w.replica(w.east, "b", defaultTTL)
	var mu sync.Mutex
	var seen ID
	serverConfig := w.tls(server).Server(map[string]Authoriser{mutualALPN: AllowReplica(td)}, enrolALPN)
	s := serveEcho(t, serverConfig, func(c *tls.Conn) func() {
		mu.Lock()
		defer mu.Unlock()
		seen, _ = PeerID(c.ConnectionState())
		return func() {}
	})
	conn, err := s.dial(t, w.tls(client).Client(mutualALPN, AllowRegion(td, "us-west")))
	must.OK(t, err)
	if id := must.Get(PeerID(conn.ConnectionState())); id != ReplicaID(td, "us-west", "a") {
		t.Fatalf("expected the client to see us-west/a, found %s", id)
	}
	mu.Lock()
	defer mu.Unlock()
	if seen != ReplicaID(td, "asia-east", "b") {
		t.Fatalf("expected the server to see asia-east/b, found %s", seen)
	}
}

// A server in us-west admits every replica for one protocol, and only its own region for "fed-raft". The usual client is in
// asia-east. In each case, either the client or the server must fail the handshake with the given error.
func TestTLSRejectsWrongPeer(t *testing.T) {
	w := newWorld(t, start.Add(-24*time.Hour)) // the CAs are a day old, so that they can sign in the past
	w.now = start
	server, client := w.replica(w.west, "a", defaultTTL), w.replica(w.east, "b", defaultTTL)
	expired := must.Get(NewSource())
	w.certify(expired, w.west, "late", time.Hour, w.now.Add(-100*time.Minute)) // so it expired 40 minutes ago
	unlisted := w.intermediate(w.root, "us-west", 8)                           // a CA of epoch 8, which the trust list lacks
	authorisers := map[string]Authoriser{mutualALPN: AllowReplica(td), "fed-raft": AllowRegion(td, "us-west")}
	s := serveEcho(t, w.tls(server).Server(authorisers, enrolALPN), nil)
	withoutCertificate := w.tls(client).Client(mutualALPN, AllowReplica(td))
	withoutCertificate.GetClientCertificate = nil
	tls12 := w.tls(client).Client(mutualALPN, AllowReplica(td))
	tls12.MinVersion, tls12.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	withoutALPN := w.tls(client).Client(mutualALPN, AllowReplica(td))
	withoutALPN.NextProtos = nil
	cases := map[string]struct {
		conf *tls.Config
		want string
	}{
		"a server of another region": {
			conf: w.tls(client).Client(mutualALPN, AllowRegion(td, "asia-east")),
			want: "expected a replica of region asia-east",
		},
		"a client of another region": {w.tls(client).Client("fed-raft", AllowReplica(td)), "expected a replica of region us-west"},
		"an unknown protocol":        {w.tls(client).Client("http/1.1", AllowReplica(td)), "no common ALPN"},
		"no protocol":                {withoutALPN, "no common ALPN"},
		"TLS 1.2":                    {tls12, "protocol version"},
		"no client certificate":      {withoutCertificate, "didn't provide a certificate"},
		"an expired client":          {w.tls(expired).Client(mutualALPN, AllowReplica(td)), "at least 40m"},
		"an unlisted intermediate": {
			conf: w.tls(w.replica(unlisted, "c", defaultTTL)).Client(mutualALPN, AllowReplica(td)),
			want: "not in the trust list",
		},
		"a wrong server for enrolment": {w.tls(client).Client(enrolALPN, AllowOperator(td)), "expected an operator"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := s.dial(t, c.conf)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
		})
	}
}

// A joining replica has no certificate, and knows only the hash of the root's key (the pin). That suffices for the enrolment
// protocol, but not with a wrong pin, and not for any other protocol.
func TestEnrolmentNeedsAPinAndNoCertificate(t *testing.T) {
	w := newWorld(t, time.Now())
	server := w.replica(w.west, "a", defaultTTL)
	s := serveEcho(t, w.tls(server).Server(map[string]Authoriser{mutualALPN: AllowReplica(td)}, enrolALPN), nil)
	pins := Pins{TrustDomain: td, Roots: []KeyID{w.root.KeyID()}}
	conn, err := s.dial(t, pins.ClientTLS(enrolALPN))
	must.OK(t, err)
	if p := must.Get(pins.VerifyPeer(conn.ConnectionState())); p.ID.Name != "a" {
		t.Fatalf("expected the server to be replica a, found %+v", p)
	}
	if _, err := PeerID(tls.ConnectionState{}); err == nil {
		t.Fatal("an anonymous peer has an ID")
	}
	wrong := Pins{TrustDomain: td, Roots: []KeyID{w.west.KeyID()}}
	if _, err := s.dial(t, wrong.ClientTLS(enrolALPN)); err == nil || !strings.Contains(err.Error(), "the pinned federation") {
		t.Fatalf("expected a wrong pin to be refused, found %v", err)
	}
	if _, err := s.dial(t, pins.ClientTLS(mutualALPN)); err == nil {
		t.Fatal("a client without a certificate was accepted for a mutual protocol")
	}
}

// A client with a session cache connects during a root rotation. After its root has left the trust list, TLS session resumption
// must not let it in again.
func TestClientOfADroppedRootCannotResume(t *testing.T) {
	w := newWorld(t, time.Now())
	next := must.Get(NewRoot(td, w.now))
	nextWest := w.intermediate(next, "us-west", 1)
	w.reviseList(func(l *List) {
		l.Roots = append(l.Roots, next.Certificate.Raw)
		l.Intermediates = append(l.Intermediates, listed(nextWest))
	})
	client := w.replica(w.east, "b", defaultTTL)
	s := serveEcho(t, w.tls(w.replica(nextWest, "a", defaultTTL)).Server(map[string]Authoriser{mutualALPN: AllowReplica(td)}), nil)
	conf := w.tls(client).Client(mutualALPN, AllowReplica(td))
	conf.ClientSessionCache = tls.NewLRUClientSessionCache(8)
	_, err := s.dial(t, conf)
	must.OK(t, err)
	// Finish the rotation: drop the old root, and with it the client's CA.
	w.root = next
	w.reviseList(func(l *List) {
		l.Roots = [][]byte{next.Certificate.Raw}
		l.Intermediates = []ListedIntermediate{listed(nextWest)}
	})
	if _, err = s.dial(t, conf); err == nil || !strings.Contains(err.Error(), "not in the trust list") {
		t.Fatalf("expected a full handshake and a refusal, found %v", err)
	}
}

func TestRevocationClosesOnlyTheRevokedPeersConnections(t *testing.T) {
	w := newWorld(t, time.Now())
	guard := NewGuard(w.verifier)
	defer guard.Close()
	server := w.replica(w.west, "a", defaultTTL)
	s := serveEcho(t, w.tls(server).Server(map[string]Authoriser{mutualALPN: AllowReplica(td)}), func(c *tls.Conn) func() {
		return guard.Track(c.NetConn(), c.ConnectionState())
	})
	bad, good := w.replica(w.east, "bad", defaultTTL), w.replica(w.east, "good", defaultTTL)
	badConn, err := s.dial(t, w.tls(bad).Client(mutualALPN, AllowReplica(td)))
	must.OK(t, err)
	goodConn, err := s.dial(t, w.tls(good).Client(mutualALPN, AllowReplica(td)))
	must.OK(t, err)
	// The good peer's certificate expires meanwhile; its connection stays.
	w.now = w.now.Add(48 * time.Hour)
	w.reviseList(func(l *List) { l.Revoked = []Revocation{{KeyID: CertKeyID(bad.Leaf()), Reason: "stolen", At: w.now}} })
	if err := ping(badConn); err == nil {
		t.Fatal("the revoked peer's connection is still open")
	}
	must.OK(t, ping(goodConn))
}

// A peer can be revoked between its handshake and the call of Track. The guard must then close the connection at once.
func TestConnectionTrackedAfterItsRevocationIsClosed(t *testing.T) {
	w := newWorld(t, start)
	guard := NewGuard(w.verifier)
	defer guard.Close()
	s := w.replica(w.west, "a", defaultTTL)
	w.reviseList(func(l *List) { l.Revoked = []Revocation{{KeyID: CertKeyID(s.Leaf()), At: start}} })
	near, far := net.Pipe()
	defer far.Close()
	cs := tls.ConnectionState{}
	for _, der := range s.Chain() {
		cs.PeerCertificates = append(cs.PeerCertificates, must.Get(ParseCertificate(der)))
	}
	release := guard.Track(near, cs)
	release()
	if _, err := far.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
		t.Fatalf("expected a closed connection, found %v", err)
	}
}

// Both sides replace their certificates ten times. All earlier connections keep working, and a new one gets the latest
// certificate.
func TestRenewalDropsNoConnection(t *testing.T) {
	w := newWorld(t, time.Now())
	server, client := w.replica(w.west, "a", defaultTTL), w.replica(w.east, "b", defaultTTL)
	s := serveEcho(t, w.tls(server).Server(map[string]Authoriser{mutualALPN: AllowReplica(td)}), nil)
	conf := w.tls(client).Client(mutualALPN, AllowReplica(td))
	var conns []*tls.Conn
	for range 10 {
		for range 3 {
			conn, err := s.dial(t, conf)
			must.OK(t, err)
			conns = append(conns, conn)
		}
		w.certify(server, w.west, "a", defaultTTL, w.now)
		w.certify(client, w.east, "b", defaultTTL, w.now)
		for _, conn := range conns {
			must.OK(t, ping(conn))
		}
	}
	last, err := s.dial(t, conf)
	must.OK(t, err)
	if !last.ConnectionState().PeerCertificates[0].Equal(server.Leaf()) {
		t.Fatal("a new connection was shown an old certificate")
	}
}
