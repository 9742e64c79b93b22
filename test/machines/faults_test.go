//go:build e2e

package machines

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

func TestAMachineThatDiesLeavesDNSWithinFiveSeconds(t *testing.T) {
	suite.Full.Require(t)
	w := newSite(world.New(t, "west"), world.Region{Name: "west", Replicas: 3})
	group := w.groupToken("0.0.0.0/0", 10)
	var machines []*machine
	for range 5 {
		m := w.NewMachine("west")
		// Without --ip, the machine finds its own address.
		run := w.command("run", group, w.serverArgs(checkout, m.Address())...)
		machines = append(machines, &machine{Process: m.Launch("federator", run), ip: m.Address()})
	}
	w.answers(checkout, machines...)
	leaves := func(fault string, limit time.Duration, cause func() error, remaining []*machine) {
		t.Helper()
		began := time.Now()
		w.Must(cause())
		w.answers(checkout, remaining...)
		took := time.Since(began).Round(10 * time.Millisecond)
		t.Logf("%s: out of every replica's DNS after %v", fault, took)
		if took > limit {
			t.Errorf("%s: expected at most %s", fault, limit)
		}
	}
	for _, fault := range []string{"its link goes down", "its link goes down again"} {
		leaves(fault, 5*time.Second, machines[0].Machine.Host().Freeze, machines[1:])
		w.Must(machines[0].Machine.Host().Thaw())
		w.answers(checkout, machines...)
	}
	for i := range 3 { // a refused probe withdraws the endpoint, 2 s before its lease ends
		leaves("federator run is killed", 1500*time.Millisecond, machines[i].Cmd.Process.Kill, machines[i+1:])
		time.Sleep(3 * time.Second) // the leases of machines that die together are held
	}
}

func TestAnOutageOfAllReplicasWithdrawsNoEndpoint(t *testing.T) {
	// The outage is longer than a lease. TestNoEndpointIsWithdrawnWhileTheReplicasFail in test/e2e has one of two minutes.
	const outage = 10 * time.Second
	suite.Full.Require(t)
	w := newSite(world.OnLoopback(t), world.Region{Name: "west", Replicas: 3})
	group, replicas := w.groupToken(loopback, 10), w.Replicas("")
	var machines []*machine
	for range 5 {
		machines = append(machines, w.startServer(group, checkout))
	}
	leaver := w.startServer(group, "shop/leaver")
	w.answers(checkout, machines...)
	w.answers("shop/leaver", leaver)

	for _, r := range replicas {
		r.Stop()
	}
	stopped := time.Now()
	// Programs start and stop without the replicas, even on a machine that has not redeemed its token.
	newcomer := w.startServer(group, "shop/newcomer")
	w.Await("the new program to run", newcomer.serves)
	leaver.Signal(syscall.SIGTERM)
	leaver.AwaitExit("signal: terminated")
	time.Sleep(outage - time.Since(stopped))
	for _, m := range machines {
		w.Must(m.serves())
	}

	for _, r := range replicas {
		r.Start()
	}
	// Every answer must be complete, from a replica's first until long after a lease would have ended.
	answered := map[*fleet.Replica]time.Time{}
	w.Await("all replicas to answer for 30 seconds", func() error {
		for _, r := range replicas {
			if _, err := r.Lookup(fleet.ServiceName(checkout)); err == nil && answered[r].IsZero() {
				answered[r] = time.Now()
			} else if err != nil && answered[r].IsZero() && !isAnswer(err) {
				continue
			}
			w.Must(inDNS(r, checkout, machines...))
		}
		if slices.ContainsFunc(replicas, func(r *fleet.Replica) bool { return answered[r].IsZero() || time.Since(answered[r]) < 30*time.Second }) {
			return fmt.Errorf("found first answers at %v", answered)
		}
		return nil
	})
	w.answers("shop/newcomer", newcomer)
}
