package port

import (
	"testing"
	"time"
)

func TestBacklogKeepsAsManyConnectionsAsItCanServeInTime(t *testing.T) {
	b := newBacklog(1, 1)
	b.push(waiting{})
	now := b.pace.since
	if !b.pace.canServe(2000, now.Add(backlogTimeout-time.Millisecond)) {
		t.Error("expected a whole burst to wait until the pace is known")
	}
	for started, want := range map[int]int{500: 500, 0: minBacklog} {
		b.pace.started = started
		now = now.Add(backlogTimeout)
		if !b.pace.canServe(want, now) || b.pace.canServe(want+1, now) {
			t.Errorf("after %d handshakes, expected room for %d connections, found %d", started, want, b.pace.capacity)
		}
	}
	b.stack = nil
	b.push(waiting{})
	if !b.pace.canServe(2000, b.pace.since) {
		t.Error("expected the pace to be forgotten once the backlog was empty")
	}
}
