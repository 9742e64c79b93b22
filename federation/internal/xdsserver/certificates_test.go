package xdsserver

import (
	"crypto/x509"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/identity"
)

var from = netip.MustParseAddr("10.0.0.7")

func certificateForAnHour() *x509.Certificate {
	return &x509.Certificate{NotBefore: time.Now().Add(-identity.Backdate), NotAfter: time.Now().Add(time.Hour)}
}

func TestAClientIsJudgedByTheCertificateWithWhichItReturns(t *testing.T) {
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
			t.Fatalf("a client that may have renewed: listed %d times after %s", listed, time.Since(start))
		}
		rechecks := 0
		for ; time.Now().Before(first.NotAfter); rechecks++ {
			if listed := stay(first); listed != 1 {
				t.Fatalf("a client that has not renewed is listed %d times", listed)
			}
		}
		if late := time.Since(first.NotAfter); rechecks > 15 || late > minRecheck+time.Second {
			t.Errorf("%d connections were closed, the last one %s after the expiry", rechecks, late)
		}
		release := c.follow("web", from, certificateForAnHour(), func() { t.Error("closed after the renewal") })
		time.Sleep(reconnectWithin)
		release()
		c.follow("web", from, first, func() { t.Error("closed after it has left") })()
		if found := c.current(time.Now()).Overdue; len(found) != 0 {
			t.Errorf("found %v", found)
		}
		time.Sleep(time.Hour)
	})
}

func TestAClientThatRejectsTheReplicaIsListedWhileItKeepsTrying(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 2 * time.Minute} {
		var c certificates
		c.follow("web", from, certificateForAnHour(), func() {})()
		now := time.Now()
		for i := range 10 {
			c.noteAlert(from, now)
			now = now.Add(pause)
			found := c.current(now).Distrusting
			if isListed := len(found) == 1 && found[0].Identity == "web"; isListed != (i+1 >= minAlerts) {
				t.Errorf("after %d attempts every %s: found %v", i+1, pause, found)
			}
		}
		if found := c.current(now.Add(max(pause, minRejectionValid))).Distrusting; len(found) != 0 {
			t.Errorf("after its last attempt: found %v", found)
		}
	}
}
