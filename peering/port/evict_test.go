package port_test

import (
	"net"
	"testing"
	"time"

	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/peertest"
)

func TestEvictClosesOnlyOneConnection(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("us-west", "a", time.Now()).Port(func(*port.Options) {})
	echo(t, p.Listener(port.Enroll))
	dial := func() (net.Conn, error) {
		c, err := port.DialTLS(t.Context(), p.Addr().String(), pins(d).ClientTLS(port.Enroll), defaultTimeout)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = c.Close() })
		return c, roundTrip(c)
	}
	evicted, other := must.Get(dial()), must.Get(dial())
	p.Evict(evicted.LocalAddr(), func() bool { return true })
	if roundTrip(evicted) == nil {
		t.Error("expected the connection to be closed")
	}
	must.OK(t, roundTrip(other))
	_, err := dial()
	must.OK(t, err)
}
