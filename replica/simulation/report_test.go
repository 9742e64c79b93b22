package simulation

import (
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/federator/federator/test/performance/result"
)

// This is a measurement, not a check. It simulates federations of several sizes, and records their traffic as the
// table in test/performance/README.md.
//
// It runs in one process and in virtual time. Each region has one replica and one service, and runs the
// real Raft, catalog, gossip, failure detection, replication and signing. The network loses nothing, and delays each packet by
// between 10 and 100 ms. Bytes include the headers of IP, TLS and gRPC, but no acknowledgements or handshakes. Events count what
// is sent in addition to the traffic at rest.
//
// The rows of a failed region count the packets that are sent to it until all replicas have stopped using it.
//
// A join has converged when all replicas have the new region's services and round-trip times. Three of its seconds are the wait
// for those measurements to settle.
func TestPerformanceRegions(t *testing.T) {
	result.Require(t)
	// 100 regions keep 1 GiB alive. Collecting less often shortens the run.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(3400 << 20))
	var all []measurements
	for _, regions := range result.Size([]int{3, 10, 30, 100}, []int{3, 4}) {
		t.Run(fmt.Sprint(regions), func(t *testing.T) { all = append(all, simulate(t, regions)) })
	}
	if !t.Failed() {
		result.RecordTable(t, table(all))
	}
}

// atRest returns all traffic of a second at rest.
func (m measurements) atRest() (sum traffic) {
	for _, t := range m.rest {
		sum.messages += t.messages
		sum.bytes += t.bytes
	}
	return sum
}

func (m measurements) perReplica(total float64) float64 { return total / float64(m.regions) }

// table has a column for each size. A cell has the figure of one replica, and the total in parentheses.
func table(all []measurements) result.Table {
	t := result.Table{Name: "regions", Header: []string{"per replica (in total)"}}
	for _, m := range all {
		t.Header = append(t.Header, fmt.Sprintf("%d regions", m.regions))
	}
	row := func(name string, cell func(measurements) string) {
		cells := []string{name}
		for _, m := range all {
			cells = append(cells, cell(m))
		}
		t.Rows = append(t.Rows, cells)
	}
	count := func(name string, unit result.Unit, total func(measurements) float64) {
		row(name, func(m measurements) string {
			return fmt.Sprintf("%s (%s)", unit.Format(m.perReplica(total(m))), unit.Format(total(m)))
		})
	}
	event := func(name string, of func(measurements) cost) {
		count(name+": messages", result.Count, func(m measurements) float64 { return of(m).messages })
		count(name+": bytes", result.Bytes, func(m measurements) float64 { return of(m).bytes })
		row(name+": time to converge", func(m measurements) string { return result.Seconds.Format(of(m).converged.Seconds()) })
	}
	count("at rest: bytes sent per second", result.Bytes, func(m measurements) float64 { return m.atRest().bytes })
	event("a health change", func(m measurements) cost { return m.health })
	event("a service edit", func(m measurements) cost { return m.edit })
	event("a policy write", func(m measurements) cost { return m.policy })
	event("a policy deletion", func(m measurements) cost { return m.deletion })
	event("a region joins", func(m measurements) cost { return m.join })
	event("a region fails", func(m measurements) cost { return m.death })
	return t
}
