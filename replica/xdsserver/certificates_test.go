package xdsserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/peertest"
)

var from = netip.MustParseAddr("10.0.0.7")

func certificateForAnHour() *x509.Certificate {
	return &x509.Certificate{NotBefore: time.Now().Add(-identity.Backdate), NotAfter: time.Now().Add(time.Hour)}
}

// A one-hour certificate is overdue after 45 minutes. The replica then closes the connection to see the client's current one, and
// repeats that every 75 seconds (a 48th of the lifetime) while the client returns with the old one.
func TestOverdueCertificateIsCheckedAtReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c certificates
		start, first := time.Now(), certificateForAnHour()
		// stay connects until the replica closes the connection, and returns how often the client was listed then.
		stay := func(leaf *x509.Certificate) int {
			closed := make(chan struct{})
			release := c.follow("web", from, leaf, func() { close(closed) })
			<-closed
			release()
			return len(c.current(time.Now()).Overdue)
		}
		if listed := stay(first); listed != 0 || time.Since(start).Round(time.Minute) != 45*time.Minute {
			t.Fatalf("a client that may have renewed: listed %d times after %s, want 0 times after 45m", listed, time.Since(start))
		}
		rechecks := 0
		for ; time.Now().Before(first.NotAfter); rechecks++ {
			if listed := stay(first); listed != 1 {
				t.Fatalf("a client that has not renewed is listed %d times, want once", listed)
			}
		}
		// The last 15 minutes allow at most one recheck a minute, and the last recheck must come soon after the expiry.
		if late := time.Since(first.NotAfter); rechecks > 15 || late > minRecheck+time.Second {
			t.Errorf("%d connections were closed, the last one %s after the expiry", rechecks, late)
		}
		// A client is no longer listed once it returns with a new certificate, or disconnects by itself.
		release := c.follow("web", from, certificateForAnHour(), func() { t.Error("closed after the renewal") })
		time.Sleep(reconnectWithin)
		release()
		release = c.follow("web", from, first, func() { t.Error("closed after it has left") })
		release()
		if found := c.current(time.Now()).Overdue; len(found) != 0 {
			t.Errorf("expected no overdue client after the renewal, found %v", found)
		}
		time.Sleep(time.Hour) // no timer of a released connection may fire
	})
}

// A client that does not trust the replica's certificate aborts its handshake with a TLS alert. The replica reports such a client
// from its third attempt (minAlerts) until it stops trying. The client counts as having stopped after four times its longest pause
// between attempts, but no sooner than 15 seconds (minRejectionValid) and no later than 3 minutes after its last attempt.
func TestDistrustingClientIsListedWhileRetrying(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 2 * time.Minute} {
		var c certificates
		// An aborted handshake reveals only the client's address. This earlier connection tells the replica that the address is
		// web's.
		release := c.follow("web", from, certificateForAnHour(), func() {})
		release()
		now := time.Now()
		for i := range 10 {
			c.noteAlert(from, now)
			now = now.Add(pause)
			found := c.current(now).Distrusting
			if isListed := len(found) == 1 && found[0].Identity == "web"; isListed != (i+1 >= minAlerts) {
				t.Errorf("after %d attempts every %s: found %v", i+1, pause, found)
			}
		}
		// The client stops trying. One pause has already passed since its last attempt. The fast client is checked 15 seconds later,
		// so it is past the limit of 15 seconds. The slow one is checked after a second pause of 2 minutes, so it is past the limit
		// of 3.
		if found := c.current(now.Add(max(pause, minRejectionValid))).Distrusting; len(found) != 0 {
			t.Errorf("after its last attempt: expected no client, found %v", found)
		}
	}
}

// Three clients connect to a real xDS port: one whose certificate is overdue for renewal, one whose certificate has expired, and
// one that does not trust the replica. The server must report each of them.
func TestServerListsClientsWithOutdatedFiles(t *testing.T) {
	d := peertest.New(t)
	replica := d.Replica("r", "a", time.Now())
	self, known := catalog.Replica{Name: "a", Region: "r"}, catalog.New("r", "r")
	config := Config{Self: self, TrustDomain: peertest.TrustDomain, Catalog: known, Log: slog.New(slog.DiscardHandler)}
	config.Metrics = prometheus.NewRegistry()
	p := &Port{Server: New(config), Members: &membership.Members{Self: self, Catalog: known}, Host: "127.0.0.1"}
	p.TLS = replica.TLS()
	p.TLS.Now = func() time.Time { return time.Now().Add(20 * time.Second) } // the CA is too new to sign an expired certificate
	p.Guard = replica.Guard
	open := p.listen()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	running.Go(func() { _ = open.Run(ctx) })
	running.Go(func() { _ = p.Serve(ctx, clientListener{open.Listener(port.GRPC), &p.admission, &p.certificates}) })

	// connect uses a five-minute certificate with the given remaining lifetime.
	connect := func(left time.Duration, trusts bool) (*tls.Conn, error) {
		key, err := identity.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		request := identity.WorkloadRequest{Namespace: "shop", ServiceAccount: "web", PublicKey: key.Public(), TTL: 5 * time.Minute}
		chain, err := d.Region("r").SignWorkload(request, time.Now().Add(left-request.TTL))
		if err != nil {
			t.Fatal(err)
		}
		return tls.Dial("tcp", open.Addr().String(), &tls.Config{
			NextProtos: []string{port.GRPC}, InsecureSkipVerify: trusts,
			Certificates: []tls.Certificate{{Certificate: chain, PrivateKey: key}},
		})
	}
	// expect waits until the printed findings of the server contain want.
	expect := func(want string) {
		t.Helper()
		await.Until(t, 20*time.Second, want, func() error {
			found := fmt.Sprintf("%+v %v", p.certificates.current(time.Now()), p.rejections.current(nil, time.Now()))
			if !strings.Contains(found, want) {
				return errors.New(found)
			}
			return nil
		})
	}
	const trustsReplica, rejectsReplica = true, false
	const web = "Identity:spiffe://" + peertest.TrustDomain + "/ns/shop/sa/web"
	// With a fifth of its lifetime left, the certificate is overdue for renewal.
	conn, err := connect(time.Minute, trustsReplica)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	expect("Overdue:[{" + web)
	// The replica's clock is 20 seconds ahead, so this certificate has expired for it.
	if expired, err := connect(15*time.Second, trustsReplica); err == nil {
		defer expired.Close()
	}
	expect("it expired")
	for range minAlerts {
		if _, err := connect(time.Minute, rejectsReplica); err == nil {
			t.Fatal("expected the client to reject the replica")
		}
	}
	expect("Distrusting:[{Address:127.0.0.1 " + web)
}
