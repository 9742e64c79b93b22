//go:build e2e

package performance

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

const (
	importMemoryTarget = 12 << 30 / 10
	resyncTarget       = 30 * time.Second
)

// TestPerformanceImports measures a replica that imports a million endpoints.
//
// One real agent imports the endpoints of 100 clusters in ten regions. The test serves generated records for those regions with
// the real replication server over mTLS, on the same cores. With shared names, every cluster exports the same services. With
// distinct names, each service exists in one cluster.
//
// In a full resync, all regions send a snapshot at once, and the time ends when DNS answers from all of them. Meanwhile a client
// keeps querying imported names, more than 700 times in all. A query counts as unanswered if it gets no address within two
// seconds.
//
// A replica computes the digests of what it imports. The regions compute their own digests before a restart is timed, as they
// would on machines of their own.
func TestPerformanceImports(t *testing.T) {
	result.Require(t)
	for _, name := range []string{"shared", "distinct"} {
		shared := name == "shared"
		shape := result.Size(importShape{10, 10, 1000, shared}, importShape{2, 2, 10, shared})
		t.Run(name, func(t *testing.T) { measureImports(t, name, shape) })
	}
}

// importRun is a replica that imports the endpoints of its sources.
type importRun struct {
	*testing.T
	name    string
	shape   importShape
	agent   *Agent
	sources []*sourceRegion
}

func measureImports(t *testing.T, name string, shape importShape) {
	replica, sources, f := joinSources(t, shape)
	run := importRun{T: t, name: name, shape: shape, agent: &Agent{Replica: replica, Fleet: f}, sources: sources}
	run.start("first import")
	run.agent.ProfileHeap("imports-" + name + "-unqueried")
	run.queryEveryName()
	resident, _ := Memory(t, replica.PID())
	run.record("resident memory after a query for every name", result.Bytes, resident, importMemoryTarget)
	run.agent.ProfileHeap("imports-" + name)

	same := run.resync("full resync, endpoints unchanged", sourceRound{number: 2})
	replaced := run.resync("full resync, every endpoint replaced", sourceRound{number: 3, generation: 1})
	t.Logf("%d queries were sent during both resyncs", same.sent+replaced.sent)
	run.record("unanswered queries during both resyncs", result.Count, float64(same.unanswered+replaced.unanswered), 0)
	run.record("slowest answer during both resyncs", result.Seconds, max(same.slowest, replaced.slowest).Seconds(), 0)
	run.queryEveryName()
	_, peak := Memory(t, replica.PID())
	run.record("peak resident memory, including both resyncs", result.Bytes, peak, importMemoryTarget)

	replica.Stop()
	for _, s := range sources {
		s.hash(t)
	}
	run.start("restart from imports.db")
}

func (r importRun) record(what string, unit result.Unit, value, target float64) {
	r.Helper()
	what = fmt.Sprintf("%s %s names: %s", result.Thousands(r.shape.names()), r.name, what)
	result.Record(r, result.Row{Table: "imports", What: what, Unit: unit, Value: value, Max: target})
}

// start starts the replica, and records the time until DNS answers with the data of all sources.
func (r importRun) start(what string) {
	began := time.Now()
	r.agent.Start()
	r.record(what, result.Seconds, r.awaitSnapshots().Sub(began).Seconds(), 0)
	r.Logf("%s: %v of CPU time", what, r.agent.CPUTime())
}

// awaitSnapshots waits until DNS answers from the latest snapshot of every source.
func (r importRun) awaitSnapshots() (at time.Time) {
	for _, s := range r.sources {
		marker := s.marker(s.round.Load().number)
		at = Poll(r, "the snapshot of "+s.Region, func() error {
			return r.agent.Answers(fleet.ServiceName(marker.Service.String()), marker.Endpoints[0].Address.String())
		})
	}
	return at
}

// resync makes all sources send a snapshot at once, and queries DNS until the replica serves them.
func (r importRun) resync(what string, round sourceRound) queryStats {
	done, stats := make(chan struct{}), make(chan queryStats)
	conn := r.dialDNS()
	go func() { stats <- r.queryUntil(conn, done) }()
	profiled := r.agent.ProfileCPU(fmt.Sprintf("imports-%s-resync-%d", r.name, round.number), 10*time.Second)
	began, before := time.Now(), r.agent.CPUTime()
	for _, s := range r.sources {
		s.publish(round)
	}
	took := r.awaitSnapshots().Sub(began)
	close(done)
	r.record(what, result.Seconds, took.Seconds(), resyncTarget.Seconds())
	r.Logf("%s: %v of CPU time", what, r.agent.CPUTime()-before)
	profiled()
	return <-stats
}

type queryStats struct {
	sent, unanswered int
	slowest          time.Duration
}

// queryUntil queries imported names, with a pause of a millisecond, until done is closed.
func (r importRun) queryUntil(conn *dns.Conn, done <-chan struct{}) (stats queryStats) {
	for {
		began := time.Now()
		if stats.sent++; queryImported(conn, stats.sent*7919%r.shape.names()) != nil {
			stats.unanswered++
		} else {
			stats.slowest = max(stats.slowest, time.Since(began))
		}
		select {
		case <-done:
			return stats
		case <-time.After(time.Millisecond):
		}
	}
}

// queryEveryName checks that every name resolves. It also makes the replica prepare all its answers.
func (r importRun) queryEveryName() {
	const clients, attempts = 100, 5
	var group errgroup.Group
	for client := range clients {
		conn := r.dialDNS()
		group.Go(func() error {
			for i := client; i < r.shape.names(); i += clients {
				err := queryImported(conn, i)
				for attempt := 1; err != nil && attempt < attempts; attempt++ {
					err = queryImported(conn, i)
				}
				if err != nil {
					return fmt.Errorf("query %s: %w", importedName(i), err)
				}
			}
			return nil
		})
	}
	failOn(r.T, group.Wait())
}

func (r importRun) dialDNS() *dns.Conn {
	conn, err := dns.Dial("udp", r.agent.DNS)
	failOn(r.T, err)
	r.Cleanup(func() { _ = conn.Close() })
	return conn
}

// queryImported fails unless an address of imported service i arrives within two seconds.
func queryImported(conn *dns.Conn, i int) error {
	query := new(dns.Msg).SetQuestion(fleet.ServiceName(importedName(i).String()), dns.TypeA).SetEdns0(1232, false)
	answer, _, err := (&dns.Client{Timeout: 2 * time.Second}).ExchangeWithConn(query, conn)
	if err == nil && len(answer.Answer) == 0 {
		return errors.New("the answer has no address: " + dns.RcodeToString[answer.Rcode])
	}
	return err
}
