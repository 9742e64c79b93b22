package callers

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/mesh/sockets"
)

// An event is data from the client or the server, or an acknowledgement of its own, at a time in milliseconds.
type event struct {
	at                int
	request, response uint64
	ack               uint32
}

func TestConnectionIsInDoubtUnlessAResponseCameLast(t *testing.T) {
	const busy, unanswered, noResponse = arrivalspb.Doubt_DOUBT_BUSY, arrivalspb.Doubt_DOUBT_UNANSWERED, arrivalspb.Doubt_DOUBT_NO_RESPONSE
	tls := []event{{0, 500, 2000, 1}, {4, 300, 0, 0}, {8, 0, 600, 0}} // the request comes with the client's last message
	later := func(events ...event) []event { return slices.Concat(tls, []event{{12, 0, 200, 0}}, events) }
	for name, test := range map[string]struct {
		protocol string
		events   []event
		want     arrivalspb.Doubt
	}{
		"a first request waits":              {"http", []event{{0, 100, 0, 1}}, unanswered},
		"its quick response":                 {"http", []event{{0, 100, 200, 1}}, noDoubt},
		"a greeting, and a request at once":  {"nats", []event{{0, 100, 200, 1}}, unanswered},
		"the tickets of TLS":                 {"https", tls, noResponse},
		"a handshake that was accepted late": {"", []event{{0, 500, 0, 1}, {5000, 0, 2000, 0}, {5004, 300, 0, 0}, {9000, 0, 600, 0}}, noResponse},
		"a later response":                   {"https", later(event{5000, 100, 0, 0}, event{5004, 0, 200, 0}), noDoubt},
		"a later request waits":              {"https", later(event{5000, 100, 0, 1}), unanswered},
		"a quick response":                   {"https", later(event{5000, 100, 200, 0}), noDoubt},
		"then TCP's keep-alive":              {"https", later(event{5000, 100, 200, 0}, event{20_000, 0, 0, 1}), noDoubt},
		"a request right after a response":   {"https", later(event{5000, 100, 200, 0}, event{5040, 0, 0, 1}), unanswered},
		"the acknowledgement of a ping":      {"https", later(event{5000, 39, 39, 0}), noResponse},
		"window updates for an upload":       {"https", later(event{5000, 1 << 20, 0, 9}, event{5004, 0, 64 * 35, 0}), noResponse},
		"a short answer of Redis":            {"redis", later(event{5000, 30, 5, 0}), noDoubt},
		"one of several calls is answered":   {"grpc", later(event{5000, 100, 0, 0}, event{5004, 0, 200, 0}), arrivalspb.Doubt_DOUBT_MULTIPLEXED},
		"too soon after a response":          {"https", later(event{5000, 100, 0, 0}, event{59_490, 0, 200, 0}), busy},
	} {
		var c connection
		began := time.Now()
		for look := 500; look < 60_000; look += 1000 {
			s := sockets.TCP{AckDelay: 40 * time.Millisecond, SinceSent: time.Duration(look) * time.Millisecond}
			for _, e := range test.events {
				ago := time.Duration(look-e.at) * time.Millisecond
				if ago < 0 {
					break
				}
				s.Received += e.request
				s.Acknowledged += e.response
				s.AcksSent += e.ack
				if e.request > 0 {
					s.SinceReceived = ago
					s.SegmentsReceived++
				}
				if e.response > 0 {
					s.SinceSent = ago
				}
			}
			c.update(s, test.protocol, began.Add(time.Duration(look)*time.Millisecond))
		}
		if c.doubt != test.want {
			t.Errorf("%s: expected %v, found %v", name, test.want, c.doubt)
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
		l.end(sockets.TCP{Remote: netip.AddrPortFrom(last, 1), SegmentsReceived: 1}, now.Add(time.Duration(i)))
	}
	report := l.report(10, nil, now.Add(time.Second))
	if len(l.peers) > maxPeers || len(report.Callers) != 10 || report.Callers[0].Address != last.String() {
		t.Errorf("found %d callers, and the report %v", len(l.peers), report)
	}
}

func TestLedgerRemembersTheCallersOfHours(t *testing.T) {
	l := newLedger()
	now := time.Now()
	for i, idle := range []time.Duration{time.Minute, 10 * time.Minute, time.Hour, 5 * time.Hour, 7 * time.Hour} {
		from := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 1)
		l.end(sockets.TCP{Remote: from, SegmentsReceived: 1, SinceSent: idle, SinceReceived: idle}, now)
	}
	kept := netip.MustParseAddrPort("10.0.0.9:1")
	l.observe(sockets.TCP{Remote: kept, SegmentsReceived: 1, SinceSent: 9 * time.Hour, SinceReceived: 9 * time.Hour}, now)
	l.forget(now)
	if all := l.report(10, nil, now).Callers; len(all) != 5 || all[2].Address != kept.Addr().String() {
		t.Errorf("expected five callers, of which the third has the connection, found %v", all)
	}
	if omitted := l.report(1, nil, now).OmittedCallers; omitted != 2 {
		t.Errorf("expected two omitted callers, found %d", omitted)
	}
}

func TestLedgerExcusesOnlyTheConnectionsOfCheckCommands(t *testing.T) {
	l, own := newLedger(), netip.MustParseAddrPort("10.0.0.1:80")
	kubelet := netip.MustParseAddrPort("10.0.0.254:40000")
	l.checksPerSecond = 1
	l.checkers = []netip.Addr{kubelet.Addr()}
	now := time.Now()
	for second := range 100 {
		now = now.Add(time.Second)
		check := sockets.TCP{Local: own, Remote: []netip.AddrPort{own, kubelet}[second%2], SegmentsReceived: 1}
		l.list([]sockets.TCP{check}[:second%2], now) // a list may catch it while it is open
		l.list(nil, now)
		l.end(check, now)
	}
	if len(l.peers) > 0 {
		t.Errorf("the checks count as the callers %v", l.peers)
	}
	for range 10 {
		l.end(sockets.TCP{Local: own, Remote: kubelet, SegmentsReceived: 1}, now)
	}
	if len(l.peers) != 1 {
		t.Errorf("expected a caller beyond the rate of the checks, found %v", l.peers)
	}
}

// A client that has followed an earlier evacuation must not seem to call so rarely that it is waited for during the next one.
func TestLedgerDoesNotTakeAWithdrawalForAPause(t *testing.T) {
	began := time.Now()
	w := &watched{ledger: newLedger()}
	w.Health = catalog.Healthy
	call := sockets.TCP{Remote: netip.MustParseAddrPort("10.0.0.9:40000"), SegmentsReceived: 1, Moved: 100}
	w.end(call, began)
	for i, share := range []uint32{locality.Unit, 0} {
		w.order.Share = share
		w.noteWithdrawal(began.Add(time.Duration(i) * time.Minute))
	}
	w.end(call, began.Add(61*time.Second))
	if got := w.peers[call.Remote.Addr()].used.pause(); got != 0 {
		t.Errorf("the client's usual pause is %v, want none", got)
	}
}

func TestABusyCallerOutlivesAnOldPause(t *testing.T) {
	var r rhythm
	now := time.Now()
	r.note(now, time.Time{})
	now = now.Add(time.Minute)
	for end := now.Add(2 * time.Minute); now.Before(end); now = now.Add(250 * time.Millisecond) {
		r.note(now, time.Time{})
	}
	if r.pause() != 0 {
		t.Errorf("expected no pause after two busy minutes, found %s", r.pause())
	}
}

func TestACallWhoseResponseIsDroppedIsNoCall(t *testing.T) {
	for want, s := range []sockets.TCP{
		{SegmentsReceived: 1, SegmentsSent: 4, Retransmissions: 3},
		{SegmentsReceived: 1, SegmentsSent: 4, Retransmissions: 3, Acknowledged: 500},
	} {
		l := newLedger()
		s.Remote = netip.MustParseAddrPort("10.0.0.1:40000")
		l.end(s, time.Now())
		if len(l.peers) != want {
			t.Errorf("%+v: expected %d callers, found %d", s, want, len(l.peers))
		}
	}
}
