package overload

import (
	"net"
	"time"
)

const (
	// A connection floods a queue if floodRefusals of its calls are refused within floodPeriod. Clients that back off rarely
	// get there: those of federator make one attempt on a connection, and Envoy and gRPC wait longer after each failure.
	floodRefusals = 8
	floodPeriod   = 10 * time.Second
	// refusalsPerStart is how many refusals for each started call a queue tolerates before it evicts.
	refusalsPerStart = 2
	// floodEnd is how long a queue must have refused nothing before the evicted clients may return.
	floodEnd = time.Second
)

// Port is where the calls of a queue arrive.
type Port interface {
	// Evict closes a connection, and refuses new ones from its address while a condition holds.
	Evict(remote net.Addr, while func() bool)
}

// floods decides which connections to evict.
//
// gRPC needs a few percent of a call's CPU time to read and refuse it, so at ten times the capacity the refusals take over a third
// of the CPU. The calls of a closed connection cost nothing, because they fail in the client.
//
// But a client that comes back costs a handshake, which is as much as dozens of refusals. If all flooding clients were evicted, the
// overload would end, and they would all return. So evictions stop while the remaining connections still get some refusals.
type floods struct {
	periodStart time.Time
	// started counts the calls of this period. refused is the sum of refusals.
	started, refused int
	// refusals counts the refused calls of this period by connection, except for the evicted ones.
	refusals map[string]int
	// running counts the calls that have started and not ended. Their connections are never evicted.
	running map[string]int
}

func newFloods() floods {
	return floods{refusals: map[string]int{}, running: map[string]int{}}
}

func (f *floods) start(connection string) {
	f.started++
	f.running[connection]++
}

func (f *floods) end(connection string) {
	f.running[connection]--
	if f.running[connection] == 0 {
		delete(f.running, connection)
	}
}

// refuse counts a refused call, and reports whether to evict its connection.
func (f *floods) refuse(connection string, now time.Time) (evict bool) {
	if now.Sub(f.periodStart) >= floodPeriod {
		*f = floods{periodStart: now, refusals: map[string]int{}, running: f.running}
	}
	f.refused++
	f.refusals[connection]++
	own := f.refusals[connection]
	if own < floodRefusals || f.running[connection] > 0 || f.refused-own < refusalsPerStart*f.started {
		return false
	}
	f.refused -= own
	delete(f.refusals, connection)
	return true
}
