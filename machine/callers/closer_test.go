package callers

import (
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/mesh/sockets"
)

func TestIsBetweenCalls(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		socket sockets.TCP
		want   bool
	}{
		"after a response":                   {sockets.TCP{SinceSent: 20 * ms, SinceReceived: 24 * ms}, true},
		"too soon after it":                  {sockets.TCP{SinceSent: 16 * ms, SinceReceived: 24 * ms}, false},
		"a request waits":                    {sockets.TCP{SinceSent: time.Hour, SinceReceived: time.Minute}, false},
		"a request is unread":                {sockets.TCP{SinceSent: 50 * ms, SinceReceived: 60 * ms, Unread: 1}, false},
		"a response is under way":            {sockets.TCP{SinceSent: 50 * ms, SinceReceived: 60 * ms, Unsent: 1}, false},
		"a quick response":                   {sockets.TCP{SinceSent: 70 * ms, SinceReceived: 70 * ms, AckDelay: 40 * ms}, true},
		"a request right after a response":   {sockets.TCP{SinceSent: 70 * ms, SinceReceived: 70 * ms, AckDelay: 40 * ms, AcksSent: 1}, false},
		"its acknowledgement may still come": {sockets.TCP{SinceSent: 30 * ms, SinceReceived: 30 * ms, AckDelay: 40 * ms}, false},
		"idle for long":                      {sockets.TCP{SinceSent: time.Minute, SinceReceived: time.Minute, AcksSent: 1}, true},
	} {
		if got := isBetweenCalls(&connection{TCP: test.socket}); got != test.want {
			t.Errorf("%s: expected %v", name, test.want)
		}
	}
}

func TestCloserWaitsForTheTTLAndFollowsTheRamp(t *testing.T) {
	l, start := newLedger(), time.Now()
	for i := range uint64(100) {
		l.connections[i] = &connection{TCP: sockets.TCP{SinceSent: time.Duration(i), SinceReceived: time.Hour}}
	}
	var c closer
	for _, step := range []struct {
		second, want int
		share        uint32
	}{
		{0, 0, locality.Unit / 4}, {4, 0, locality.Unit / 4}, {5, 0, locality.Unit / 4}, {6, 25, locality.Unit},
		{10, 25, locality.Unit}, {11, 100, locality.Unit}, {12, 0, 0},
	} {
		now := start.Add(time.Duration(step.second) * time.Second)
		c.follow(lease.Order{Close: step.share}, 5*time.Second, now)
		if got := c.surplus(l, now); got != step.want {
			t.Errorf("after %d s: expected %d connections to be due, found %d", step.second, step.want, got)
		}
		if step.want > 0 && c.queue[0] != l.connections[99] {
			t.Errorf("after %d s: the longest idle is not first", step.second)
		}
	}
}

func TestLedgerIsBounded(t *testing.T) {
	l, now := newLedger(), time.Now()
	var last netip.Addr
	for i := range 3 * maxPeers {
		last = netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		l.end(sockets.TCP{Remote: netip.AddrPortFrom(last, 1), HasReceived: true}, now.Add(time.Duration(i)))
	}
	if report := l.report(10, now.Add(time.Second)); len(l.peers) > maxPeers || len(report.Callers) != 10 || report.Callers[0].Address != last.String() {
		t.Errorf("found %d callers, and the report %v", len(l.peers), report)
	}
}

func TestLedgerRemembersTheCallersOfHours(t *testing.T) {
	l, now := newLedger(), time.Now()
	for i, idle := range []time.Duration{time.Minute, 10 * time.Minute, time.Hour, 5 * time.Hour, 7 * time.Hour} {
		from := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 1)
		l.end(sockets.TCP{Remote: from, HasReceived: true, SinceSent: idle, SinceReceived: idle}, now)
	}
	kept := netip.MustParseAddrPort("10.0.0.9:1")
	l.observe(sockets.TCP{Remote: kept, HasReceived: true, SinceSent: 9 * time.Hour, SinceReceived: 9 * time.Hour}, now)
	l.forget(now)
	if all := l.report(10, now).Callers; len(all) != 5 || all[2].Address != kept.Addr().String() {
		t.Errorf("expected five callers, of which the third has the connection, found %v", all)
	}
	if omitted := l.report(1, now).OmittedCallers; omitted != 2 {
		t.Errorf("expected two omitted callers, found %d", omitted)
	}
}

func TestLedgerExcusesOnlyTheConnectionsOfCheckCommands(t *testing.T) {
	l, own := newLedger(), netip.MustParseAddrPort("10.0.0.1:80")
	l.excused = 1
	for want := range 2 {
		if l.end(sockets.TCP{Local: own, Remote: own, HasReceived: true}, time.Now()); len(l.peers) != want {
			t.Errorf("expected %d callers, found %d", want, len(l.peers))
		}
	}
}

// A client that has followed an earlier evacuation must not seem to call so rarely that it is waited for during the next one.
func TestLedgerDoesNotTakeAWithdrawalForAPause(t *testing.T) {
	began := time.Now()
	w := &watched{ledger: newLedger()}
	w.Health = catalog.Healthy
	call := sockets.TCP{Remote: netip.MustParseAddrPort("10.0.0.9:40000"), HasReceived: true, Moved: 100}
	w.end(call, began)
	for i, share := range []uint32{locality.Unit, 0} {
		w.order.Share = share
		w.noteWithdrawal(began.Add(time.Duration(i) * time.Minute))
	}
	w.end(call, began.Add(61*time.Second))
	if got := w.peers[call.Remote.Addr()].pause(); got != 0 {
		t.Errorf("the client's usual pause is %v, want none", got)
	}
}
