package port_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/peertest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// waitTimeout limits the wait for an expected event.
const waitTimeout = 30 * time.Second

// defaultTimeout makes DialTLS use its default.
const defaultTimeout = 0

var anyReplica = identity.AllowReplica(peertest.TrustDomain)

func pins(d *peertest.Domain) identity.Pins {
	return identity.Pins{TrustDomain: peertest.TrustDomain, Roots: d.Pins()}
}

// echo serves a listener by sending back what it gets, and reports the peers.
func echo(t *testing.T, l net.Listener) <-chan identity.ID {
	t.Helper()
	peers := make(chan identity.ID, 64)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			id, _ := c.(*port.Conn).Peer()
			peers <- id
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c)
			}()
		}
	}()
	return peers
}

func roundTrip(c net.Conn) error {
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := c.Write([]byte("hello")); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, 5))
	return err
}

func TestPortRoutesEachProtocolToItsListener(t *testing.T) {
	d := peertest.New(t)
	server, client := d.Replica("us-west", "a", time.Now()), d.Replica("us-west", "b", time.Now())
	p := server.Port(nil)
	for _, protocol := range []string{port.Raft, port.Gossip, port.GRPC} {
		peers := echo(t, p.Listener(protocol))
		c, err := client.Dialer().Dial(t.Context(), protocol, p.Addr().String(), anyReplica)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := roundTrip(c); err != nil {
			t.Fatalf("%s: %v", protocol, err)
		}
		if got := <-peers; got != client.ID {
			t.Errorf("%s: expected peer %s, found %s", protocol, client.ID, got)
		}
		if got, _ := c.Peer(); got != server.ID {
			t.Errorf("%s: expected server %s, found %s", protocol, server.ID, got)
		}
	}
}

// With TLS 1.3, the server's refusal may appear at the dial or only at the first read.
func TestReplicaOfAnotherRegionCannotSpeakRaft(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(nil)
	echo(t, p.Listener(port.Raft))
	c, err := d.Replica("eu-central", "b", time.Now()).Dialer().Dial(t.Context(), port.Raft, p.Addr().String(), anyReplica)
	if err != nil {
		return
	}
	defer c.Close()
	if err := roundTrip(c); err == nil {
		t.Error("expected the connection to be refused")
	}
}

func TestClientWithoutACertificateReachesEnrolmentOnly(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(nil)
	for _, protocol := range []string{port.Raft, port.Gossip, port.GRPC, port.Enroll} {
		peers := echo(t, p.Listener(protocol))
		noCertificate := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}}
		c, err := port.DialTLS(t.Context(), p.Addr().String(), noCertificate, defaultTimeout)
		if err == nil {
			defer c.Close()
			err = roundTrip(c)
		}
		if protocol != port.Enroll {
			if err == nil {
				t.Errorf("%s: expected a refusal without a certificate", protocol)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%s: %v", protocol, err)
		}
		if id := <-peers; id != (identity.ID{}) {
			t.Errorf("expected no identity, found %s", id)
		}
	}
}

func TestClientHasToNameExactlyOneKnownProtocol(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(nil)
	client := d.Replica("us-west", "b", time.Now())
	for _, protocols := range [][]string{nil, {"http/1.1"}, {port.Enroll, port.GRPC}, {port.GRPC, "x"}} {
		config := client.TLS().Client(port.GRPC, anyReplica)
		config.NextProtos = protocols
		c, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", p.Addr().String())
		if err == nil {
			_ = c.Close()
			t.Errorf("%v: expected a refusal", protocols)
		}
	}
}

func TestTLS12IsRefused(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(nil)
	config := d.Replica("us-west", "b", time.Now()).TLS().Client(port.GRPC, anyReplica)
	config.MinVersion, config.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if c, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", p.Addr().String()); err == nil {
		_ = c.Close()
		t.Error("expected a refusal")
	}
}

// Each peertest.New has its own root. The client must refuse the server. If the client skips that check, the server must refuse
// it.
func TestReplicaOfAnotherTrustDomainIsRefusedBothWays(t *testing.T) {
	p := peertest.New(t).Replica("us-west", "a", time.Now()).Port(nil)
	echo(t, p.Listener(port.GRPC))
	foreign := peertest.New(t).Replica("us-west", "b", time.Now())
	if c, err := foreign.Dialer().Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica); err == nil {
		_ = c.Close()
		t.Error("the client: expected to refuse the server")
	}
	config := foreign.TLS().Client(port.GRPC, anyReplica)
	config.VerifyConnection = nil
	c, err := port.DialTLS(t.Context(), p.Addr().String(), config, defaultTimeout)
	if err == nil {
		defer c.Close()
		err = roundTrip(c)
	}
	if err == nil {
		t.Error("the server: expected to refuse the client")
	}
}

func TestOpenConnectionIsClosedWhenItsPeerIsRevoked(t *testing.T) {
	d := peertest.New(t)
	server := d.Replica("us-west", "a", time.Now())
	client := d.Replica("us-west", "b", time.Now())
	other := d.Replica("us-west", "c", time.Now())
	p := server.Port(nil)
	echo(t, p.Listener(port.Raft))
	dial := func(r *peertest.Party) *port.Conn {
		c, err := r.Dialer().Dial(t.Context(), port.Raft, p.Addr().String(), anyReplica)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if err := roundTrip(c); err != nil {
			t.Fatal(err)
		}
		return c
	}
	bad, good := dial(client), dial(other)

	d.Revoke(client)
	_ = bad.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := bad.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("expected the revoked peer's connection to be closed, found %v", err)
	}
	if err := roundTrip(good); err != nil {
		t.Errorf("expected the other connection to live, found %v", err)
	}
	if c, err := client.Dialer().Dial(t.Context(), port.Raft, p.Addr().String(), anyReplica); err == nil {
		defer c.Close()
		if roundTrip(c) == nil {
			t.Error("expected a new connection of the revoked peer to be refused")
		}
	}
}

func TestDialledConnectionIsClosedWhenTheServerIsRevoked(t *testing.T) {
	d := peertest.New(t)
	server, client := d.Replica("us-west", "a", time.Now()), d.Replica("us-west", "b", time.Now())
	p := server.Port(nil)
	echo(t, p.Listener(port.Raft))
	c, err := client.Dialer().Dial(t.Context(), port.Raft, p.Addr().String(), anyReplica)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	d.Revoke(server)
	if err := roundTrip(c); err == nil {
		t.Error("expected the connection to be closed")
	}
}

func TestIdleHandshakeTimesOutAndFreesItsSlot(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(func(o *port.Options) {
		o.HandshakeTimeout = 500 * time.Millisecond
		o.MaxHandshakes = 2 // one address may use half of them, so both clients of this test need the same slot
	})
	peers := echo(t, p.Listener(port.GRPC))
	silent, err := net.Dial("tcp", p.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_ = silent.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := silent.Read(make([]byte, 1)); !errors.Is(err, io.EOF) && !strings.Contains(err.Error(), "reset") {
		t.Errorf("expected the silent client to be dropped, found %v", err)
	}
	other := d.Replica("us-west", "b", time.Now()).Dialer()
	await.True(t, waitTimeout, "the silent client's handshake slot is free", func() bool {
		c, err := other.Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica)
		if err != nil {
			return false
		}
		defer c.Close()
		// The client's handshake ends before the server has verified the client, so exchange data too.
		return roundTrip(c) == nil
	})
	<-peers
}

// The port reserves handshake slots for addresses from which a replica has authenticated. After a replica's first call, idle
// clients fill all ordinary slots and the backlog. The replica's second call must still succeed.
func TestReserveAdmitsKnownReplicaWhenHandshakeSlotsAreFull(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs more loopback addresses than 127.0.0.1")
	}
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(func(o *port.Options) {
		o.HandshakeTimeout = time.Hour
		o.MaxHandshakes = 2
	})
	peers := echo(t, p.Listener(port.GRPC))
	other := d.Replica("us-west", "b", time.Now()).Dialer()
	call := func() {
		t.Helper()
		c, err := other.Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := roundTrip(c); err != nil {
			t.Fatal(err)
		}
		<-peers
	}
	call()
	if p.Overloaded(time.Hour) {
		t.Error("expected no overload before a client is dropped")
	}

	var foreign net.Conn
	for host := range byte(2 + 16 + 1) { // 2 handshake slots, a backlog of 8 per slot, and one client too many
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2+host)}}
		c, err := dialer.Dial("tcp", p.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		foreign = c
	}
	_ = foreign.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := foreign.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("expected the last unknown client to be dropped, found %v", err)
	}
	if !p.Overloaded(time.Hour) || p.Overloaded(0) {
		t.Error("expected an overload in the last hour, and none since")
	}
	call()
}

// When a handshake slot becomes free, the client that arrived last gets it, so that idle clients cannot hold up the queue.
//
// The hosts 127.0.0.2 and .3 take both slots and send nothing. Hosts 5 and 4 then wait, in that order. When host 2 leaves, host 4
// must get its slot.
func TestNewestWaitingClientGetsTheNextHandshake(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs more loopback addresses than 127.0.0.1")
	}
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(func(o *port.Options) {
		o.HandshakeTimeout = time.Hour
		o.MaxHandshakes = 2
	})
	dial := func(host byte) net.Conn {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
		c, err := dialer.Dial("tcp", p.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_ = c.SetDeadline(time.Now().Add(waitTimeout))
		return c
	}
	silent := dial(2)
	dial(3)
	dial(5) // this idle client would hold the next slot indefinitely
	waiting := dial(4)
	// Wait until the port has accepted all four. It accepts connections in order, and with these limits drops a host's second one.
	for host, c := range map[int]net.Conn{2: dial(2), 4: dial(4)} {
		if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("expected the second connection of host %d to be dropped, found %v", host, err)
		}
	}
	_ = silent.Close()
	if err := tls.Client(waiting, pins(d).ClientTLS(port.Lease)).Handshake(); err != nil {
		t.Errorf("expected the waiting client to get its handshake, found %v", err)
	}
}

func TestGarbageNeverReachesAListener(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(nil)
	peers := echo(t, p.Listener(port.GRPC))
	for _, garbage := range []string{"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\xff\xff", "\x00", strings.Repeat("A", 1<<16)} {
		c, err := net.Dial("tcp", p.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte(garbage))
		_ = c.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, c)
		_ = c.Close()
	}
	if len(peers) != 0 {
		t.Error("garbage was accepted")
	}
}

func TestEnrollConnectionsAreLimitedPerAddress(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(func(o *port.Options) {
		o.MaxEnroll = 2
		o.EnrollBurst = 100_000 // keeps the rate limit out of this test
	})
	echo(t, p.Listener(port.Enroll))
	dial := func() (net.Conn, error) {
		c, err := port.DialTLS(t.Context(), p.Addr().String(), pins(d).ClientTLS(port.Enroll), defaultTimeout)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = c.Close() })
		return c, roundTrip(c)
	}
	first, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := dial(); err != nil {
		t.Fatal(err)
	}
	if _, err := dial(); err == nil {
		t.Fatal("the third: expected a refusal")
	}
	_ = first.Close()
	await.True(t, waitTimeout, "a closed enrolment frees its slot", func() bool {
		_, err := dial()
		return err == nil
	})
}

// With a burst of 3 and practically no refill, only the first three of six connections are accepted.
func TestEnrollRateIsLimitedPerAddress(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(func(o *port.Options) { o.EnrollRate, o.EnrollBurst = 0.001, 3 })
	echo(t, p.Listener(port.Enroll))
	refused := 0
	for range 6 {
		c, err := port.DialTLS(t.Context(), p.Addr().String(), pins(d).ClientTLS(port.Enroll), defaultTimeout)
		if err != nil {
			refused++
			continue
		}
		_ = c.Close()
	}
	if refused != 3 {
		t.Errorf("expected 3 of 6 refused, found %d", refused)
	}
}

func TestDialErrors(t *testing.T) {
	dialer := peertest.New(t).Replica("us-west", "a", time.Now()).Dialer()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close()
	_, err = dialer.Dial(t.Context(), port.GRPC, address, anyReplica)
	if !errors.Is(err, port.ErrUnreachable) || !strings.Contains(err.Error(), address) || !strings.Contains(err.Error(), "refused") {
		t.Errorf("expected the address and that it refused, found %v", err)
	}
}

func TestListenerEndsWithItsPort(t *testing.T) {
	p := peertest.New(t).Replica("us-west", "a", time.Now()).Port(nil)
	l := p.Listener(port.Raft)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("expected net.ErrClosed, found %v", err)
	}
}

// Both ends renew their certificates, and the trust list changes. An existing connection and a new one must both work.
func TestRenewalCutsNoConnection(t *testing.T) {
	d := peertest.New(t)
	server, client := d.Replica("us-west", "a", time.Now()), d.Replica("us-west", "b", time.Now())
	p := server.Port(nil)
	echo(t, p.Listener(port.Raft))
	dial := func() *port.Conn {
		c, err := client.Dialer().Dial(t.Context(), port.Raft, p.Addr().String(), anyReplica)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	before := dial()
	for _, r := range []*peertest.Party{server, client} {
		d.Renew(r)
	}
	d.Region("eu-central") // adds a region, which changes the trust list
	for _, c := range []*port.Conn{before, dial()} {
		if err := roundTrip(c); err != nil {
			t.Error(err)
		}
	}
}
