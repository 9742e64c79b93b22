package overload

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/peer"
)

// portOfTest records evictions.
type portOfTest struct {
	mu      sync.Mutex // the queue evicts from the goroutines of its calls
	evicted []string
	while   func() bool
}

func (p *portOfTest) Evict(remote net.Addr, while func() bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.evicted = append(p.evicted, remote.String())
	p.while = while
}

func TestFloodsEvictOnlyAConnectionThatIgnoresRefusals(t *testing.T) {
	for _, c := range []struct {
		name string
		// The connection is refused 100 times, at this interval.
		interval time.Duration
		// The connection has had so many calls, of which some still run.
		started, running int
		wantAfter        int
	}{
		{name: "a tight loop", interval: time.Millisecond, wantAfter: floodRefusals},
		{name: "a client that waits", interval: 2 * time.Second},
		{name: "an open stream", interval: time.Millisecond, started: 1, running: 1},
		{name: "a stream that has ended", interval: time.Millisecond, started: 1, wantAfter: floodRefusals},
	} {
		f := newFloods()
		for i := range c.started {
			f.start("client")
			if i >= c.running {
				f.end("client")
			}
		}
		now := time.Now()
		evictedAfter := 0
		for n := 1; n <= 100 && evictedAfter == 0; n++ {
			now = now.Add(c.interval)
			if f.refuse("client", now) {
				evictedAfter = n
			}
		}
		if evictedAfter != c.wantAfter {
			t.Errorf("%s: expected an eviction after %d refusals (0 is never), found %d", c.name, c.wantAfter, evictedAfter)
		}
	}
}

// The queue starts 100 calls a second, and all connections together offer ten times that.
func TestFloodsKeepEnoughConnectionsToStayOverloaded(t *testing.T) {
	const capacity = 100
	for _, connections := range []int{20, 100, 500} {
		f := newFloods()
		var open []string
		for i := range connections {
			open = append(open, fmt.Sprint(i))
		}
		callsOfEach := 10 * capacity / connections
		now := time.Now()
		nextStart := now
		for round := range 60 * callsOfEach { // a minute
			var kept []string
			for i := range open {
				connection := open[(i+round)%len(open)]
				now = now.Add(time.Second / time.Duration(callsOfEach*len(open)))
				if !now.Before(nextStart) {
					nextStart = nextStart.Add(time.Second / capacity)
					f.start(connection)
					f.end(connection)
				} else if f.refuse(connection, now) {
					continue
				}
				kept = append(kept, connection)
			}
			open = kept
		}
		if load := float64(len(open)*callsOfEach) / capacity; load <= 1.5 || load > 4 {
			t.Errorf("%d connections: expected the remaining ones to offer 1.5 to 4 times the capacity, found %.1f", connections, load)
		}
	}
}

func TestQueueBansAnEvictedClientUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := func(port int) context.Context {
			return peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: port}})
		}
		port := &portOfTest{}
		q := NewQueue(port, "queued")
		end, err := q.awaitTurn(from(1), "queued")
		if err != nil {
			t.Fatal(err)
		}
		for range floodRefusals {
			_ = q.refuse(from(1))
			_ = q.refuse(from(2))
		}
		end()
		_ = q.refuse(from(1))
		if found := fmt.Sprint(port.evicted); found != "[192.0.2.1:2 192.0.2.1:1]" {
			t.Fatalf("expected the first connection to be evicted only after its call, found %s", found)
		}
		if !port.while() {
			t.Error("expected a ban during the overload")
		}
		q.enter()
		time.Sleep(floodEnd)
		if !port.while() {
			t.Error("expected a ban while calls wait")
		}
		q.leave()
		if port.while() {
			t.Error("expected no ban after that")
		}
	})
}
