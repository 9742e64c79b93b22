//go:build e2e

package incidents

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

// lostWithin is how long a replica may take to report a sidecar: 40 seconds for its pings, 10 for the sidecar to come back, and
// 30 for which the results of another replica stay current.
const lostWithin = 80 * time.Second

// TestACallerWithoutAPathToTheReplicasIsNamed has three replicas, so that a sidecar can move. No view can count the calls of a
// sidecar that reaches none of them.
func TestACallerWithoutAPathToTheReplicasIsNamed(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west", Replicas: 3})
	shared := &testbed{World: w, replica: w.Replica("west")}
	shared.checks = startChecks(w, shared.replica)
	const dropXDS = `table inet host { chain out { type filter hook output priority 0; %s tcp dport 7444 drop; }; }`
	firewall := func(s *fixture, p *world.Program, to string) (repair func()) {
		p.Machine.Exec("nft", fmt.Sprintf(dropXDS, to)).OK(s)
		return func() { p.Machine.Exec("nft", "delete table inet host").OK(s) }
	}
	rows := []struct {
		name   string
		serves bool
		// says is a pattern for the problem, or empty if there must be none.
		says    string
		breakIt func(*fixture, *world.Program) (repair func())
	}{
		{"cut-off", false, `without closing it.*If the machine is off`, func(s *fixture, p *world.Program) func() { return firewall(s, p, "") }},
		{"cut-off-server", true, `still registered`, func(s *fixture, p *world.Program) func() { return firewall(s, p, "") }},
		{"frozen", false, `has CPU`, func(s *fixture, p *world.Program) func() {
			frozen := []int{p.PID(), s.envoyOf(p)}
			signal := func(signal syscall.Signal) {
				for _, pid := range frozen {
					s.Must(syscall.Kill(pid, signal))
				}
			}
			signal(syscall.SIGSTOP)
			return func() { signal(syscall.SIGCONT) }
		}},
		{"moves", true, "", func(s *fixture, p *world.Program) func() { return firewall(s, p, "ip daddr "+s.replicaOf(p)) }},
		{"moves-and-ends", false, "", func(s *fixture, p *world.Program) func() {
			first := s.replicaOf(p)
			repair := firewall(s, p, "ip daddr "+first)
			s.Await("the sidecar to move", func() error {
				if s.replicaOf(p) == first {
					return errors.New("it has not")
				}
				return nil
			})
			p.End(syscall.SIGTERM, s.Patience)
			return repair
		}},
		{"ends", true, "", func(s *fixture, p *world.Program) func() {
			p.End(syscall.SIGTERM, s.Patience)
			return func() {}
		}},
		{"dies", true, "", func(_ *fixture, p *world.Program) func() {
			p.Machine.PowerOff()
			return func() {}
		}},
	}
	var names []string
	for _, row := range rows {
		names = append(names, row.name)
	}
	shared.playAll(t, names, func(i int, s *fixture) {
		row := rows[i]
		var program *world.Program
		if row.serves {
			program = s.meshed("http").program
		} else {
			program = s.machine().AsCaller(s.service).Program("--mesh")
			s.stopAtTheEnd(program.Process)
		}
		about := regexp.MustCompile(`sidecar of \S+ \S+/sa/` + s.name + ` at ` + regexp.QuoteMeta(program.Machine.Address()) + `.*\(xds-client-lost\)`)
		broken := time.Now()
		repair := row.breakIt(s, program)
		var output string
		s.Await("check to report the sidecar, or the time for that to pass", func() error {
			for _, r := range s.checks.since(broken, about) {
				if len(r.problems) > 0 {
					output = describe(r.problems[0])
					s.Logf("after %.0f s, check says\n%s", r.began.Sub(broken).Seconds(), output)
					return nil
				}
				if r.began.Sub(broken) > lostWithin {
					return nil
				}
			}
			return errors.New("neither has happened")
		})
		repair()
		// A replica that was paused holds the lease of a dead machine, and the report is then true.
		if row.name == "dies" && strings.Contains(s.replica.CLI("endpoints", s.service).Out, program.Machine.Address()) {
			s.Skip("the lease is held")
		}
		if (output == "") != (row.says == "") || !regexp.MustCompile("(?s)"+row.says).MatchString(output) {
			s.Fatalf("expected a problem that says %q, found %q", row.says, output)
		}
		repaired := time.Now()
		s.Await("the report to end", func() error { return s.checks.quiet(repaired, about) })
	})
}

func TestARollingRestartOfTheReplicasLosesNoSidecar(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west", Replicas: 3})
	w.NewMachine("west").AsCaller(caller).Program("--mesh")
	w.NewMachine("west").As("shop/web").Serve("shop/web", port, "ok", "--mesh")
	for _, r := range w.Replicas("west") {
		r.Stop()
		r.Start()
		w.Voters("west")
	}
	restarted := time.Now()
	checks := startChecks(w, w.Replica("west"))
	lost := regexp.MustCompile(`xds-client-lost`)
	w.Await("the time for a report to pass", func() error { return checks.quiet(restarted.Add(lostWithin/2), lost) })
	for _, r := range checks.since(restarted, lost) {
		if len(r.problems) > 0 {
			t.Fatal(describe(r.problems[0]))
		}
	}
}

// replicaOf returns the address of the replica that has the latest stream of a program's sidecar.
func (s *fixture) replicaOf(p *world.Program) (address string) {
	s.Helper()
	var list pb.ListXDSClientsResponse
	s.Must(s.replica.Ask(&list, "xds", "clients"))
	var latest time.Time
	for _, c := range list.GetClients() {
		if since := c.GetSince().AsTime(); strings.HasPrefix(c.GetAddress(), p.Machine.Address()+":") && since.After(latest) {
			name, _, _ := strings.Cut(c.GetId(), "/")
			latest, address = since, s.Machine("west", name).Address()
		}
	}
	return address
}
