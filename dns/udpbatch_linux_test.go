package dns

import (
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// batchFixture is a reader that runs only when the test calls it, and a client of its socket.
type batchFixture struct {
	*udpReader
	t      *testing.T
	client *mdns.Conn
	calls  map[uintptr]int
}

func newBatchFixture(t *testing.T) *batchFixture {
	o, err := openAt(t.Context(), netip.MustParseAddrPort("127.0.0.1:0"), 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.close)
	client, err := net.Dial("udp", o.at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	client.SetDeadline(time.Now().Add(time.Minute))
	o.udp[0].conn.SetDeadline(time.Now().Add(time.Minute))
	r, err := newUDPReader(o.udp[0], newFixture(t).server().newWorker(&stats{}))
	if err != nil {
		t.Fatal(err)
	}
	f := &batchFixture{udpReader: r, t: t, client: &mdns.Conn{Conn: client}, calls: map[uintptr]int{}}
	r.call = func(trap, fd uintptr, messages []mmsghdr) (int, syscall.Errno) {
		f.calls[trap]++
		return callBatch(trap, fd, messages)
	}
	return f
}

// sendQueries sends queries with the IDs from 0 to n-1.
func (f *batchFixture) sendQueries(n int) {
	for id := range n {
		if _, err := f.client.Write(packQuery(f.t, svc, typeA, func(m *mdns.Msg) { m.Id = uint16(id) })); err != nil {
			f.t.Fatal(err)
		}
	}
}

// answerUntil runs the reader until it has answered n queries in total.
func (f *batchFixture) answerUntil(n uint64) {
	err := f.conn.Read(func(fd uintptr) bool {
		for f.answerBatch(fd) && f.worker.packets < n {
		}
		return f.worker.packets >= n
	})
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *batchFixture) expectResponse(id int) {
	f.t.Helper()
	if r, err := f.client.ReadMsg(); err != nil || int(r.Id) != id || len(r.Answer) != 2 {
		f.t.Fatalf("want the response to query %d, got %v, %v", id, r, err)
	}
}

// Queries that wait in the socket are received and answered in batches, each with one recvmmsg and one sendmmsg.
func TestWaitingQueriesShareTheirSystemCalls(t *testing.T) {
	f := newBatchFixture(t)
	const queries = 2*batchSize + 1
	f.sendQueries(queries)
	f.answerUntil(queries)
	for id := range queries {
		f.expectResponse(id)
	}
	// Three batches, unless the kernel delivers some of the packets late.
	if n := f.calls[unix.SYS_RECVMMSG] + f.calls[unix.SYS_SENDMMSG]; n > queries/4 {
		t.Errorf("%d system calls for %d queries, want about 6", n, queries)
	}
}

// Batching must not slow an idle server down: a single query costs one recvmmsg and one sendmmsg, and does not wait for a full
// batch.
func TestLoneQueryIsAnsweredAtOnceWithTwoSystemCallsAndNoAllocation(t *testing.T) {
	f := newBatchFixture(t)
	query, response := packQuery(t, svc, typeA, edns(usualUDPSize)), make([]byte, maxUDP)
	const runs = 50
	var allocations float64
	f.conn.Control(func(fd uintptr) {
		readable := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		allocations = testing.AllocsPerRun(runs-1, func() { // it adds one run to warm up
			f.client.Conn.Write(query)
			for n := 0; n < 1; { // waits for the query, also if a signal interrupts Poll
				n, _ = unix.Poll(readable, -1)
			}
			if f.answerBatch(fd) {
				t.Fatal("the reader wants to read again although the socket is empty")
			}
			if _, err := f.client.Conn.Read(response); err != nil {
				t.Fatal(err)
			}
		})
	})
	if got := allocations; got != 0 {
		t.Errorf("allocations for each query: got %v, want 0", got)
	}
	if got := f.calls[unix.SYS_RECVMMSG]; got != runs {
		t.Errorf("calls of recvmmsg: got %v, want %v", got, runs)
	}
	if got := f.calls[unix.SYS_SENDMMSG]; got != runs {
		t.Errorf("calls of sendmmsg: got %v, want %v", got, runs)
	}
}

// The first send finds the socket's buffer full, and every third response cannot be sent. All other responses must arrive.
func TestFailedSendDoesNotLoseTheRestOfItsBatch(t *testing.T) {
	f := newBatchFixture(t)
	fails := func(id int) bool { return id%3 == 0 }
	full := true
	f.call = func(trap, fd uintptr, messages []mmsghdr) (int, syscall.Errno) {
		if trap == unix.SYS_SENDMMSG && full {
			full = false
			return -1, unix.EAGAIN
		}
		n, errno := callBatch(trap, fd, messages)
		for i := 0; trap == unix.SYS_RECVMMSG && i < n; i++ {
			if s := &f.slots[i]; fails(int(s.in[1])) { // the low byte of the query's ID
				s.from.Port = 0 // the kernel refuses to send to this port
			}
		}
		return n, errno
	}
	const queries = 11
	f.sendQueries(queries)
	f.answerUntil(queries)
	for id := range queries {
		if !fails(id) {
			f.expectResponse(id)
		}
	}
}

// The reader waits for the poller after a partial batch. If that lost a wake-up, the last queries
// of some burst would stay unanswered.
func TestBurstsOfEverySizeAreAnsweredCompletely(t *testing.T) {
	f := &batchFixture{t: t, client: dialDNS(t, "udp", newFixture(t).run())}
	for n := 1; n <= 2*batchSize+1; n++ {
		f.sendQueries(n)
		for range n {
			if _, err := f.client.ReadMsg(); err != nil {
				t.Fatalf("a burst of %d queries: %v", n, err)
			}
		}
	}
}

func TestServerIsOverloadedOnlyWhenItsSocketOverflows(t *testing.T) {
	for queries, want := range map[int]bool{batchSize: false, 10_000: true} { // a query takes over 500 bytes of the buffer's 2 MiB
		f := newBatchFixture(t)
		f.sendQueries(queries + batchSize)
		if err := f.exchange(); err != nil {
			t.Fatal(err)
		}
		if got := f.worker.s.Overloaded(time.Hour); got != want || f.worker.s.Overloaded(0) {
			t.Errorf("after a burst of %d queries, Overloaded is %v, want %v", queries, got, want)
		}
	}
}
