//go:build e2e

package machines

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/test/internal/network"
)

func TestAMachineThatDiesLeavesDNSWithinFiveSeconds(t *testing.T) {
	w := newLongWorld(t)
	lab := network.Need(t, 1, "west")
	w.fleet.Machines = func(region, name string) (fleet.Machine, error) { return lab.Host(region, name) }
	w.fleet.Grow(3, "west")
	w.fleet.Voters("west")
	group := w.groupToken("0.0.0.0/0", 10)
	var machines []*machine
	var hosts []*network.Host
	for i := range 5 {
		host, err := lab.Host("west", fmt.Sprint("machine-", i))
		w.must(err)
		// Without --ip, the machine finds its own address.
		machines = append(machines, w.start(host.Start, host.Address(), w.command("run", group, w.serverArgs(checkout, host.Address())...)))
		hosts = append(hosts, host)
	}
	w.answers(checkout, machines...)
	leaves := func(fault string, cause func() error, remaining []*machine) {
		t.Helper()
		began := time.Now()
		w.must(cause())
		w.answers(checkout, remaining...)
		took := time.Since(began).Round(10 * time.Millisecond)
		t.Logf("%s: out of every replica's DNS after %v", fault, took)
		if took > 5*time.Second {
			t.Errorf("%s: expected at most 5s", fault)
		}
	}
	for _, fault := range []string{"its link goes down", "its link goes down again"} {
		leaves(fault, hosts[0].Freeze, machines[1:])
		w.must(hosts[0].Thaw())
		w.answers(checkout, machines...)
	}
	leaves("federator run is killed", machines[0].Cmd.Process.Kill, machines[1:])
}

func TestAnOutageOfAllReplicasWithdrawsNoEndpoint(t *testing.T) {
	const outage = 2 * time.Minute
	w := newLongWorld(t)
	w.fleet.Grow(3, "west")
	w.fleet.Voters("west")
	group, replicas := w.groupToken(loopback, 10), w.fleet.Replicas("")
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
	w.until("the new program to run", newcomer.serves)
	leaver.signal(syscall.SIGTERM)
	leaver.ends("signal: terminated")
	time.Sleep(outage - time.Since(stopped))
	for _, m := range machines {
		w.must(m.serves())
	}

	for _, r := range replicas {
		r.Start()
	}
	// Every answer must be complete, from a replica's first until long after a lease would have ended.
	answered := map[*fleet.Replica]time.Time{}
	w.until("all replicas to answer for 30 seconds", func() error {
		for _, r := range replicas {
			if _, err := r.Lookup(fleet.ServiceName(checkout)); err == nil && answered[r].IsZero() {
				answered[r] = time.Now()
			} else if err != nil && answered[r].IsZero() && !isAnswer(err) {
				continue
			}
			w.must(inDNS(r, checkout, machines...))
		}
		if slices.ContainsFunc(replicas, func(r *fleet.Replica) bool { return answered[r].IsZero() || time.Since(answered[r]) < 30*time.Second }) {
			return fmt.Errorf("found first answers at %v", answered)
		}
		return nil
	})
	w.answers("shop/newcomer", newcomer)
}

// isAnswer reports whether a failed lookup got a response that clients would cache.
func isAnswer(err error) bool { return strings.Contains(err.Error(), "NXDOMAIN") }
