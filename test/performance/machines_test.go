//go:build e2e

package performance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/machines"
)

// machinesPerService divides the machines among services.
const machinesPerService = 100

// TestPerformanceMachines measures a region with many machines.
//
// Simulated machines register with a region of three replicas, 100 of them for each service. Each has its own key, loopback
// address and TLS connection, and runs the real client. All share one group token. They run in one process on the same cores as
// the replicas, so the times for all at once include the machines' own work. That is more than half of the CPU time, and mostly
// TLS handshakes and renewals. The CPU time at rest is measured over two minutes.
//
// The last three rows are measured while all those machines are registered: the median of 101 connections, and the slowest of
// three losses of each kind. The other region has no network delay. A connection takes longer if a Raft follower keeps the
// leases, because a follower learns of a commit after the leader.
func TestPerformanceMachines(t *testing.T) {
	result.Require(t)
	count := result.Size(10_000, 200)
	f := threeAndOne(t)
	first, east := f.Replicas("west")[0], f.Replicas("east")[0]
	west := f.Replicas("west")
	created, err := machines.NewToken(first, "shop")
	if err != nil {
		t.Fatal(err)
	}
	record := func(row result.Row) {
		row.Table = "machines"
		result.Record(t, row)
	}
	many := result.Thousands(count) + " machines"
	emptyCPU := shareOfCore(t, west, result.Size(10*time.Second, 200*time.Millisecond))
	emptyMemory := largestMemory(t, west)

	all := make([]*machines.Machine, count)
	redeemed := atOnce(t, count, func(ctx context.Context, i int) (err error) {
		all[i], err = redeem(ctx, created, i)
		return err
	})
	record(result.Row{What: many + " redeem their token at once", Unit: result.Seconds, Value: redeemed.Seconds()})

	clients := make([]*machines.Process, count)
	registered := atOnce(t, count, func(ctx context.Context, i int) (err error) {
		if clients[i], err = all[i].Start(all[i].Registration(fmt.Sprint("shop/s", i/machinesPerService))); err != nil {
			return err
		}
		t.Cleanup(clients[i].Kill)
		return clients[i].Wait(ctx)
	})
	record(result.Row{What: many + " register at once, until all are published", Unit: result.Seconds, Value: registered.Seconds(), Max: 20})

	// The window includes one of the garbage collections that an idle Go program makes every two minutes.
	time.Sleep(result.Size(15*time.Second, 0))
	record(result.Row{
		What: "Share of one core that all three replicas use at rest, with " + many, Unit: result.Percent,
		Value: shareOfCore(t, west, result.Size(2*time.Minute, 2*time.Second)), Max: 15, Baseline: emptyCPU, BaselineName: "none",
	})
	record(result.Row{
		What: "Resident memory of the replica that keeps their leases", Unit: result.Bytes,
		Value: largestMemory(t, west), Baseline: emptyMemory, BaselineName: "none",
	})
	for _, r := range west {
		(&Agent{Replica: r, Fleet: f}).ProfileCPU("machines-"+r.Name, 10*time.Second)()
	}

	// A connection is quick, so it needs many tries: the slowest of a few shows only whether one of them met a pause.
	connections := result.Size(101, 3)
	losses := result.Size(6, 2)
	var appeared, killed, vanished []time.Duration
	for round := range connections {
		service := fmt.Sprint("shop/new", round)
		stays, leaves := machines.At(f, created, f.Address()), machines.At(f, created, f.Address())
		stays.Register(f, stays.Registration(service))
		began := time.Now()
		client, err := leaves.Start(leaves.Registration(service))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Kill)
		appeared = append(appeared, awaitAnswer(t, east, service, stays, leaves).Sub(began))
		if round >= losses {
			continue
		}
		time.Sleep(rand.N(result.Size(2*time.Second, time.Millisecond))) // any moment between two renewals
		began = time.Now()
		if round%2 == 0 {
			client.Kill()
			killed = append(killed, awaitAnswer(t, east, service, stays).Sub(began))
		} else {
			leaves.Mute(true)
			vanished = append(vanished, awaitAnswer(t, east, service, stays).Sub(began))
		}
	}
	t.Logf("the slowest of %d connections took %v", connections, slices.Max(appeared))
	record(result.Row{What: "One more machine connects, until another region's DNS has it, median", Unit: result.Seconds, Value: result.Median(appeared).Seconds(), Max: 1})
	record(result.Row{What: "Its process is killed, until that DNS no longer has it", Unit: result.Seconds, Value: slices.Max(killed).Seconds(), Max: 5})
	record(result.Row{What: "Its host vanishes, until that DNS no longer has it", Unit: result.Seconds, Value: slices.Max(vanished).Seconds(), Max: 5})
	for i, client := range clients {
		if status, _ := client.Status(); !status.Published || status.Err != nil {
			t.Fatalf("machine %d has lost its lease: %+v", i, status)
		}
	}
}

// redeem makes machine i. It retries as a real machine does, because replicas drop the handshakes that they have no time for.
func redeem(ctx context.Context, t token.Token, i int) (*machines.Machine, error) {
	address := netip.AddrFrom4([4]byte{127, 254, byte(i / 250), byte(1 + i%250)})
	for attempt := i; ; attempt++ {
		m, err := machines.Redeem(ctx, t, address, attempt)
		if err == nil || !wait.For(ctx, 2*time.Second+rand.N(6*time.Second)) {
			return m, err
		}
	}
}

// atOnce runs n calls concurrently, and returns the time until the last has ended.
func atOnce(t *testing.T, n int, call func(ctx context.Context, i int) error) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	errs := make([]error, n)
	began := time.Now()
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = call(ctx, i) })
	}
	running.Wait()
	for i, err := range errs {
		if err != nil {
			t.Fatalf("machine %d: %v", i, err)
		}
	}
	return time.Since(began)
}

// shareOfCore returns the percentage of one core that the replicas use together.
func shareOfCore(t *testing.T, replicas []*fleet.Replica, window time.Duration) float64 {
	used := func() (sum time.Duration) {
		for _, r := range replicas {
			sum += CPUTime(t, r.PID())
		}
		return sum
	}
	began, before := time.Now(), used()
	time.Sleep(window)
	return 100 * (used() - before).Seconds() / time.Since(began).Seconds()
}

func largestMemory(t *testing.T, replicas []*fleet.Replica) (largest float64) {
	for _, r := range replicas {
		resident, _ := Memory(t, r.PID())
		largest = max(largest, resident)
	}
	return largest
}

func awaitAnswer(t *testing.T, r *fleet.Replica, service string, want ...*machines.Machine) time.Time {
	t.Helper()
	slices.SortFunc(want, func(a, b *machines.Machine) int { return a.Address.Compare(b.Address) })
	var addresses []string
	for _, m := range want {
		addresses = append(addresses, m.Address.String())
	}
	return Poll(t, "DNS to answer for "+service, func() error { return r.Answers(fleet.ServiceName(service), addresses...) })
}
