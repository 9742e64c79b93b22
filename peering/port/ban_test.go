package port

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

type connFrom struct {
	net.Conn
	remote net.Addr
}

func (c connFrom) RemoteAddr() net.Addr { return c.remote }

func TestBansAreLimitedInTimeAndNumber(t *testing.T) {
	e := newEvictions()
	always := func() bool { return true }
	address := func(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }
	evict := func(n int, at time.Time) bool {
		remote := net.TCPAddrFromAddrPort(netip.AddrPortFrom(address(n), 1))
		untrack := e.track(connFrom{remote: remote})
		defer untrack()
		return e.ban(remote, always, at) != nil
	}
	now := time.Now()
	for n := range maxBanned {
		if !evict(n, now) {
			t.Fatalf("expected room for ban %d", n)
		}
	}
	if evict(maxBanned, now) || e.isBanned(address(maxBanned), now) {
		t.Error("expected no eviction without room for its ban")
	}
	later := now.Add(maxBan)
	if !e.isBanned(address(0), later.Add(-time.Second)) || e.isBanned(address(0), later) {
		t.Errorf("expected a ban to last %v", maxBan)
	}
	if !evict(maxBanned, later) || !evict(maxBanned+1, later) {
		t.Error("expected expired bans to make room")
	}
	if len(e.open) != 0 {
		t.Errorf("expected closed connections to be forgotten, found %d", len(e.open))
	}
}
