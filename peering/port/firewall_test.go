package port_test

import (
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/peertest"
)

func TestFirewallRefusesAndClosesTheConnectionsOfAnotherRegion(t *testing.T) {
	d := peertest.New(t)
	server := d.Replica("us-west", "a", time.Now())
	sibling := d.Replica("us-west", "b", time.Now())
	foreign := d.Replica("eu-central", "c", time.Now())
	firewall := &port.Firewall{}
	p := server.Port(func(o *port.Options) { o.Firewall = firewall })
	echo(t, p.Listener(port.GRPC))
	dial := func(r *peertest.Party) (*port.Conn, error) {
		c, err := r.Dialer().Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica)
		if err == nil {
			t.Cleanup(func() { _ = c.Close() })
			err = roundTrip(c)
		}
		return c, err
	}
	siblingConn, err1 := dial(sibling)
	foreignConn, err2 := dial(foreign)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	inOtherRegion := func(id identity.ID) bool { return id.Region != "us-west" }
	if n := firewall.Block(inOtherRegion); n != 1 {
		t.Errorf("expected one connection to be closed, found %d", n)
	}
	if roundTrip(foreignConn) == nil {
		t.Error("the connection of another region is still open")
	}
	if err := roundTrip(siblingConn); err != nil {
		t.Errorf("the connection of a sibling was cut: %v", err)
	}
	if _, err := dial(foreign); err == nil {
		t.Error("another region connected through the firewall")
	}
	if _, err := dial(sibling); err != nil {
		t.Errorf("a sibling was refused: %v", err)
	}
	firewall.Block(nil) // lets all peers through
	if _, err := dial(foreign); err != nil {
		t.Errorf("the firewall blocks no peer any more, and still refuses: %v", err)
	}
	if n := firewall.Block(func(identity.ID) bool { return false }); n != 0 {
		t.Errorf("a firewall that blocks no peer closed %d connections", n)
	}
}

func TestFirewallBlocksOutgoingConnections(t *testing.T) {
	d := peertest.New(t)
	p := d.Replica("eu-central", "c", time.Now()).Port(nil)
	echo(t, p.Listener(port.GRPC))
	dialer := d.Replica("us-west", "a", time.Now()).Dialer()
	dialer.Firewall = &port.Firewall{}
	dialer.Firewall.Block(func(id identity.ID) bool { return id.Region != "us-west" })
	if c, err := dialer.Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica); !errors.Is(err, port.ErrBlocked) {
		if err == nil {
			_ = c.Close()
		}
		t.Fatalf("expected %v, found %v", port.ErrBlocked, err)
	}
	dialer.Firewall.Block(nil) // lets all peers through
	c, err := dialer.Dial(t.Context(), port.GRPC, p.Addr().String(), anyReplica)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := roundTrip(c); err != nil {
		t.Fatal(err)
	}
}
