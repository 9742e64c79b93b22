package tunnel

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const (
	probeTrustDomain = "acme.example"
	probedGateway    = "spiffe://acme.example/ns/federator-system/sa/federator-gateway"
)

// probePort is a TLS server that answers as the probe port of a gateway does.
type probePort struct {
	*httptest.Server
	dialer Dialer
	root   *identity.Root
	ca     *identity.Intermediate
	list   identity.List
	leaf   tls.Certificate

	readyStatus, connections atomic.Int32
	caller                   atomic.Pointer[tls.ConnectionState]
}

func startProbePort(t *testing.T) *probePort {
	p := &probePort{root: must.Get(identity.NewRoot(probeTrustDomain, time.Now()))}
	caKey, key := must.Get(identity.NewKey()), must.Get(identity.NewKey())
	certificate := must.Get(p.root.SignIntermediate("west", 1, caKey.Public(), identity.IntermediateTTL, time.Now()))
	p.ca = must.Get(identity.OpenIntermediate(certificate.Raw, p.root.Certificate.Raw, must.Get(identity.MarshalKey(caKey))))
	p.list = identity.List{TrustDomain: probeTrustDomain, Roots: [][]byte{p.root.Certificate.Raw}, Intermediates: []identity.ListedIntermediate{{Region: "west", Epoch: 1, KeyID: p.ca.KeyID()}}}
	verifier := identity.NewVerifier(probeTrustDomain, p.root.Certificate)
	p.dialer = Dialer{TLS: identity.TLS{Source: must.Get(identity.NewSource()), Verifier: verifier, Now: time.Now}, Guard: identity.NewGuard(verifier), Dial: new(net.Dialer).DialContext}
	p.publishList()
	p.renewReplica()

	chain := must.Get(p.ca.SignWorkload(identity.WorkloadRequest{Namespace: "federator-system", ServiceAccount: catalog.GatewayAccount, PublicKey: key.Public()}, time.Now()))
	p.leaf = tls.Certificate{Certificate: chain[:2], PrivateKey: key}
	p.readyStatus.Store(http.StatusOK)
	p.Server = httptest.NewUnstartedServer(p)
	p.EnableHTTP2, p.TLS = true, &tls.Config{Certificates: []tls.Certificate{p.leaf}, ClientAuth: tls.RequireAnyClientCert}
	p.Config.ErrorLog = log.New(io.Discard, "", 0)
	p.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			p.connections.Add(1)
		}
	}
	p.StartTLS()
	t.Cleanup(p.Close)
	return p
}

func (p *probePort) publishList() {
	p.list.Sequence++
	p.list.IssuedAt = time.Now()
	must.Get(p.dialer.TLS.Verifier.Update(must.Get(p.root.SignList(p.list))))
}

func (p *probePort) renewReplica() {
	source := p.dialer.TLS.Source
	must.Get(0, source.Replace(must.Get(p.ca.SignReplica(identity.ReplicaRequest{Name: "a", PublicKey: source.Signer().Public()}, time.Now()))))
}

func (p *probePort) client(t *testing.T, spiffeID string) *Client {
	c := p.dialer.NewClient(p.Listener.Addr().String(), spiffeID)
	t.Cleanup(c.Close)
	return c
}

// ServeHTTP reaches the region east. Slot 1 of shop/cart echoes, and slot 2 says "bye" and closes.
func (p *probePort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.caller.Store(r.TLS)
	switch region := r.Header.Get(RegionHeader); {
	case r.Method == http.MethodGet && r.URL.Path == ReadyPath:
		w.WriteHeader(int(p.readyStatus.Load()))
	case region == "blackhole":
		<-r.Context().Done()
	case r.Method != http.MethodConnect || region != "east":
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, "no healthy upstream"+strings.Repeat(".", 10*maxReason))
	case r.Host == PathAuthority:
	case r.Host != "cart.shop.east-1.export:80":
		w.WriteHeader(http.StatusNotFound)
	case r.Header.Get(SlotHeader) == "2":
		_, _ = io.WriteString(w, "bye")
	case r.Header.Get(SlotHeader) == "1":
		buffer := make([]byte, 64)
		for n, err := 0, error(nil); err == nil; n, err = r.Body.Read(buffer) {
			_, _ = w.Write(buffer[:n])
			_ = http.NewResponseController(w).Flush()
		}
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func cartSlot(slot uint8) catalog.LaneTarget {
	return catalog.LaneTarget{SetKey: catalog.SetKey{Cluster: "east-1", Service: catalog.ServiceName{Namespace: "shop", Name: "cart"}}, Port: 80, Slot: slot}
}

func expectEcho(t *testing.T, conn net.Conn) {
	t.Helper()
	answer := make([]byte, 5)
	must.Get(conn.Write([]byte("hello")))
	if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != "hello" {
		t.Fatalf("the tunnel returned %q, %v; want the echo", answer, err)
	}
}

func TestProbesShareOneConnection(t *testing.T) {
	p := startProbePort(t)
	c := p.client(t, probedGateway)
	var probes sync.WaitGroup
	for range 20 {
		probes.Go(func() {
			if err := errors.Join(c.Ready(t.Context()), c.Path(t.Context(), "east")); err != nil {
				t.Error(err)
			}
		})
	}
	probes.Wait()
	if err := c.Path(t.Context(), "north"); err == nil || !strings.Contains(err.Error(), `region north: status 503 "no healthy upstream`) || len(err.Error()) > 2*maxReason {
		t.Errorf("a path that is down gave %v", err)
	}
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := c.Path(short, "blackhole"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a path that does not answer gave %v", err)
	}
	for _, status := range []int32{http.StatusServiceUnavailable, http.StatusForbidden} {
		p.readyStatus.Store(status)
		if err := c.Ready(t.Context()); err == nil || errors.Is(err, ErrDraining) != (status == http.StatusServiceUnavailable) {
			t.Errorf("status %d gave %v", status, err)
		}
	}
	if n := p.connections.Load(); n != 1 {
		t.Errorf("the client opened %d connections, want 1", n)
	}
}

func TestOnlyTheRegisteredIdentityIsAccepted(t *testing.T) {
	p := startProbePort(t)
	for _, registered := range []string{"spiffe://acme.example/ns/other/sa/federator-gateway", "not an ID", ""} {
		if err := p.client(t, registered).Ready(t.Context()); err == nil || p.caller.Load() != nil {
			t.Errorf("a gateway registered as %q got a request: %v", registered, err)
		}
	}
}

func TestATunnelBehavesLikeAConnection(t *testing.T) {
	c := startProbePort(t).client(t, probedGateway)
	dialing, cancel := context.WithCancel(t.Context())
	conn := must.Get(c.Dial(dialing, "east", cartSlot(1)))
	defer conn.Close()
	cancel()
	expectEcho(t, conn)
	must.Get(0, conn.SetDeadline(time.Now()))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read after the deadline gave %v", err)
	}

	closing := must.Get(c.Dial(t.Context(), "east", cartSlot(2)))
	defer closing.Close()
	if last, err := io.ReadAll(closing); string(last) != "bye" || err != nil {
		t.Errorf("read %q, %v; want what the endpoint sent before it closed", last, err)
	}
	if _, err := c.Dial(t.Context(), "east", cartSlot(3)); err == nil {
		t.Error("a tunnel to an empty slot was opened")
	}
}

func TestANewCertificateIsUsedAndOpenTunnelsSurvive(t *testing.T) {
	p := startProbePort(t)
	c := p.client(t, probedGateway)
	conn := must.Get(c.Dial(t.Context(), "east", cartSlot(1)))
	defer conn.Close()
	p.renewReplica()
	must.Get(0, c.Ready(t.Context()))
	if !p.caller.Load().PeerCertificates[0].Equal(p.dialer.TLS.Source.Leaf()) {
		t.Error("the probe used the replica's previous certificate")
	}
	expectEcho(t, conn)
}

func TestAKeptConnectionDoesNotHideAnInvalidCertificate(t *testing.T) {
	for _, reason := range []string{"expired", "revoked"} {
		p, now := startProbePort(t), time.Now()
		p.dialer.TLS.Now = func() time.Time { return now }
		c := p.client(t, probedGateway)
		must.Get(0, c.Ready(t.Context()))
		if reason == "expired" {
			now = now.Add(2 * identity.WorkloadTTL)
		} else {
			leaf := must.Get(identity.ParseCertificate(p.leaf.Certificate[0]))
			p.list.Revoked = []identity.Revocation{{KeyID: identity.CertKeyID(leaf), Reason: "test", At: now}}
			p.publishList()
		}
		if c.Ready(t.Context()) == nil {
			t.Errorf("a gateway whose certificate is %s counts as ready", reason)
		}
	}
}

func TestABrokenConnectionIsReplaced(t *testing.T) {
	p := startProbePort(t)
	c := p.client(t, probedGateway)
	must.Get(0, c.Ready(t.Context()))
	p.CloseClientConnections()
	patience, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for err := c.Ready(patience); err != nil; err = c.Ready(patience) { // the client notices with a delay
		if patience.Err() != nil {
			t.Fatal(err)
		}
	}
}
