package port_test

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/internal/test/peertest"
	"github.com/federator/federator/peering/port"
)

func TestEvictClosesAConnectionAndRefusesItsAddress(t *testing.T) {
	d := peertest.New(t)
	logFile := must.Get(os.Create(filepath.Join(t.TempDir(), "log")))
	t.Cleanup(func() { _ = logFile.Close() })
	p := d.Replica("us-west", "a", time.Now()).Port(func(o *port.Options) { o.Log = slog.New(slog.NewTextHandler(logFile, nil)) })
	echo(t, p.Listener(port.Enroll))
	echo(t, p.Listener(port.GRPC))
	dial := func() (net.Conn, error) {
		c, err := port.DialTLS(t.Context(), p.Addr().String(), pins(d).ClientTLS(port.Enroll), defaultTimeout)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = c.Close() })
		return c, roundTrip(c)
	}
	evicted, other := must.Get(dial()), must.Get(dial())
	var hasEnded atomic.Bool
	p.Evict(evicted.LocalAddr(), func() bool { return !hasEnded.Load() })
	if roundTrip(evicted) == nil {
		t.Error("expected the connection to be closed")
	}
	if log := string(must.Get(os.ReadFile(logFile.Name()))); !strings.Contains(log, "peer="+evicted.LocalAddr().String()) {
		t.Errorf("expected the log to name the client, found %q", log)
	}
	must.OK(t, roundTrip(other))
	if _, err := dial(); err == nil {
		t.Error("expected a new connection to be refused")
	}
	hasEnded.Store(true)
	_, err := dial()
	must.OK(t, err)

	// A replica at the same address must not be locked out.
	replica := must.Get(d.Replica("us-west", "b", time.Now()).Dialer().Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica))
	defer replica.Close()
	must.OK(t, roundTrip(replica))
	p.Evict(other.LocalAddr(), func() bool { return true })
	_, err = dial()
	must.OK(t, err)
}
