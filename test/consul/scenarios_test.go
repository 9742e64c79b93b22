//go:build e2e

package consul_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/federator/federator/test/consul"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
)

// scenario is one round of a measurement, which leaves the site as it found it. An error says that the round must be repeated.
type scenario struct {
	// name begins the names of its rows.
	name    string
	measure func(*site) ([]consul.Figure, error)
	// together says that all systems run the round at the same time, because it mostly waits. Otherwise they take turns.
	together bool
}

// scenarios begin with the costs, because a fault leaves memory behind.
func scenarios() []scenario {
	return []scenario{
		{name: "At rest", measure: atRest, together: true},
		{name: "At 1,000 queries a second", measure: underQueries},
		{name: "A new endpoint", measure: newEndpoint},
		{name: "An endpoint fails", measure: endpointFails},
		{name: "A region is killed", measure: regionKilled},
		{name: "A region goes dark", measure: regionDark, together: true},
		{name: "A region is dark for 1 s", measure: shortOutage},
		{name: "Only a region's servers are killed", measure: serversKilled},
		{name: "Ten minutes of 20 % loss", measure: packetLoss, together: true},
		{name: "Bursts of loss begin", measure: suddenBursts, together: true},
	}
}

func atRest(s *site) ([]consul.Figure, error) {
	return s.costOf(func() error {
		time.Sleep(result.Size(30*time.Second, 5*time.Second))
		return nil
	})
}

func underQueries(s *site) ([]consul.Figure, error) {
	var next atomic.Int64
	query := func(context.Context) (string, error) {
		return s.lookup(otherService(int(next.Add(1)) % otherServices()))
	}
	return s.costOf(func() error {
		_, err := load.Trial{Rate: 1000, Length: 10 * time.Second, Limit: 2 * lookupTimeout}.Run(query)
		return err
	})
}

func (s *site) costOf(work func() error) ([]consul.Figure, error) {
	cpuBefore, sentBefore := s.counters()
	began := time.Now()
	err := work()
	seconds := time.Since(began).Seconds()
	cpu, sent := s.counters()
	servers, agents := s.pids()
	ofServers := s.privateMemory(servers)
	return []consul.Figure{
		{Row: "millicores of all processes", Value: 1000 * (cpu - cpuBefore).Seconds() / seconds},
		{Row: "private memory of all processes", Unit: result.Bytes, Value: ofServers + s.privateMemory(agents)},
		{Row: "mean private memory of a server", Unit: result.Bytes, Value: ofServers / float64(len(servers))},
		{Row: "sent between all regions in a second", Unit: result.Bytes, Value: float64(sent-sentBefore) / seconds},
	}, err
}

func (s *site) privateMemory(pids []int) (bytes float64) {
	for _, pid := range pids {
		bytes += performance.PrivateMemory(s, pid)
	}
	return bytes
}

// counters returns the CPU time of all processes, and the bytes of all packets between regions.
func (s *site) counters() (cpu time.Duration, sent int64) {
	for _, pid := range slices.Concat(s.pids()) {
		cpu += performance.CPUTime(s, pid)
	}
	for _, from := range regions {
		for _, to := range regions {
			if from != to {
				stats, err := s.Net.Stats(from, to)
				s.Must(err)
				sent += stats.SentBytes
			}
		}
	}
	return cpu, sent
}

func newEndpoint(s *site) ([]consul.Figure, error) {
	old := s.Machine(east, "apps").Address()
	added := checkedEndpoint(growingService, s.web[east])
	client := s.startClient(s.lookupOf(growingService), 10*time.Millisecond, old)
	began := time.Now()
	s.add(east, added)
	r, err := s.follow(client, began, old+" "+added.address, time.Second)
	s.remove(east, added)
	return []consul.Figure{{Row: "another region answers with it after", Unit: result.Seconds, Value: r.After.Seconds()}}, err
}

func endpointFails(s *site) ([]consul.Figure, error) {
	r, err := s.failOver(s.web[east].Kill, s.call, s.callOf(defaultService, s.lookup))
	s.Must(s.web[east].Revive())
	return append(failoverFigures("", r[0]), failoverFigures("with federator's default check, ", r[1])...), err
}

func regionKilled(s *site) ([]consul.Figure, error) {
	r, err := s.failOver(func() {
		s.web[east].Kill()
		s.kill(east, true)
		for _, server := range s.apps[east] {
			server.Kill()
		}
	}, s.call)
	s.Must(s.web[east].Revive())
	for _, server := range s.apps[east] {
		s.Must(server.Revive())
	}
	s.restore()
	return failoverFigures("", r[0]), err
}

func regionDark(s *site) ([]consul.Figure, error) {
	s.awaitCalm()
	r, err := s.failOver(func() { s.Must(s.Net.Isolate(east)) }, s.call, s.callOf(calledService, s.cachedLookup))
	s.mendEast()
	s.restore()
	latency := consul.Figure{Row: "a call then takes", Unit: result.Seconds, Value: r[0].Latency.Seconds()}
	return slices.Concat(failoverFigures("", r[0]), []consul.Figure{latency}, failoverFigures("behind a caching resolver, ", r[1])), err
}

// awaitCalm waits until the last fault is so long ago that the path is trusted again.
func (s *site) awaitCalm() {
	time.Sleep(result.Size(2*time.Minute, 0) - time.Since(s.restored))
}

// restore ends a fault.
func (s *site) restore() {
	s.system.restore()
	s.restored = time.Now()
}

func (s *site) mendEast() {
	s.Must(errors.Join(s.Net.MendRegions(east, west), s.Net.MendRegions(east, south)))
}

func shortOutage(s *site) ([]consul.Figure, error) {
	client := s.startClient(s.call, callInterval, s.web[east].Address)
	began := time.Now()
	s.Must(s.Net.Isolate(east))
	time.Sleep(time.Second - time.Since(began))
	s.mendEast()
	time.Sleep(5 * time.Second)
	calls := client.Stop().Since(began)
	s.restore()
	return []consul.Figure{
		{Row: "failed calls", Value: float64(len(calls.Failures()))},
		{Row: "failovers", Value: float64(consul.FalseFailovers(calls, s.web[east].Address)), Summed: true},
	}, nil
}

func failoverFigures(prefix string, r consul.Recovery) []consul.Figure {
	return []consul.Figure{
		{Row: prefix + "calls succeed again after", Unit: result.Seconds, Value: r.After.Seconds()},
		{Row: prefix + "failed calls", Value: float64(r.Failed)},
	}
}

func serversKilled(s *site) ([]consul.Figure, error) {
	client := s.startClient(s.call, callInterval, s.web[east].Address)
	s.kill(east, false)
	killed := time.Now()
	time.Sleep(15 * time.Second)
	calls := client.Stop().Since(killed)
	s.restore()
	return []consul.Figure{
		{Row: "calls that still reach its healthy endpoint", Unit: result.Percent, Value: consul.PercentAnswered(calls, s.web[east].Address)},
		{Row: "failed calls", Value: float64(len(calls.Failures()))},
	}, nil
}

func packetLoss(s *site) ([]consul.Figure, error) {
	return s.lookUpOnBadPath(wan.Link{Loss: 0.2}, result.Size(10*time.Minute/rounds, 30*time.Second))
}

// suddenBursts begins on a path that has been perfect for long enough to be trusted.
func suddenBursts(s *site) ([]consul.Figure, error) {
	s.awaitCalm()
	return s.lookUpOnBadPath(wan.Link{BurstEvery: time.Second, BurstFor: 150 * time.Millisecond}, 30*time.Second)
}

// lookUpOnBadPath makes only lookups, because the loss itself fails some calls with either system.
func (s *site) lookUpOnBadPath(faults wan.Link, length time.Duration) ([]consul.Figure, error) {
	client := s.startClient(s.lookupOf(calledService), callInterval, s.web[east].Address)
	began := time.Now()
	s.setLinks(faults)
	time.Sleep(length)
	s.setLoss(0)
	lookups := client.Stop().Since(began)
	s.restore()
	return []consul.Figure{
		{Row: "false failovers", Value: float64(consul.FalseFailovers(lookups, s.web[east].Address)), Summed: true},
		{Row: "failed lookups", Value: float64(len(lookups.Failures())), Summed: true},
	}, nil
}

// startClient returns when the calls have had an answer for two seconds, at a random point between two health checks.
func (s *site) startClient(call load.Call, interval time.Duration, want string) *load.Load {
	client := load.Start(s, interval, call)
	s.awaitSteady(client, time.Now(), want, 2*time.Second)
	time.Sleep(rand.N(checkInterval))
	return client
}

// failOver measures a fault after which plain clients must call south. It returns a result for each client.
func (s *site) failOver(fault func(), calls ...load.Call) (results []consul.Recovery, errs error) {
	var clients []*load.Load
	for _, call := range calls {
		clients = append(clients, s.startClient(call, callInterval, s.web[east].Address))
	}
	began := time.Now()
	fault()
	for _, client := range clients {
		// Consul's lookups can succeed and fail in turns, with the period of its timeout for a connection.
		r, err := s.follow(client, began, s.web[south].Address, 10*time.Second)
		results, errs = append(results, r), errors.Join(errs, err)
	}
	return results, errs
}

// follow waits until the client has had the answer want for some time, and stops it. began is the time of the change.
func (s *site) follow(client *load.Load, began time.Time, want string, steady time.Duration) (consul.Recovery, error) {
	s.awaitSteady(client, began, want, steady)
	return consul.JudgeRecovery(client.Stop(), began, want)
}

func (s *site) awaitSteady(client *load.Load, since time.Time, want string, steady time.Duration) {
	s.Await("the answer "+want, func() error {
		r, err := consul.JudgeRecovery(client.Outcomes(), since, want)
		if err == nil && time.Since(since)-r.After < steady {
			err = fmt.Errorf("the calls have had it for less than %v", steady)
		}
		return err
	})
}
