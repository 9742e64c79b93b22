package port_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/internal/test/peertest"
	"github.com/federator/federator/peering/port"
)

func TestEvictClosesAConnectionAndRefusesItsAddress(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(nil)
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
