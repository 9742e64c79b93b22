//go:build e2e

package incidents

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// These incidents are not in the table, because the client need not notice them, or because they affect the whole world.

func TestAnEndpointIsNamedAlthoughRetriesHideIt(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	names := []string{"one-panics", "one-babbles"}
	newTestbed(t, world.Region{Name: "west"}).playAll(t, names, func(i int, s *fixture) {
		c := s.newChain("west", "")
		broken := c.stores[1]
		s.healthyCalls(s.get("/"))
		began := time.Now()
		repair := []fault{broken.answers(raw("")), broken.answers(raw("-ERR unknown command 'GET'\r\n"))}[i]()
		s.Await("check to name the endpoint", func() error {
			for _, r := range s.checks.since(began, c.mentions()) {
				if len(r.problems) > 0 && r.problems[0].GetCode() == "endpoint-failing" && naming(broken.machine).MatchString(r.problems[0].GetFound()) {
					s.Logf("after %.0f s, check says\n%s", r.began.Sub(began).Seconds(), describe(r.problems[0]))
					return nil
				}
			}
			return errors.New("it has not")
		})
		repair()
		s.awaitQuiet(c.mentions(), uncounted)
	})
}

// flapEvery is the cycle of an endpoint that flaps.
const flapEvery = 15 * time.Second

// flappers start three endpoints. They return one of them, and a function that takes it down and up again within [flapEvery].
var flappers = map[string]func(*fixture) (*world.Machine, func()){
	"crash-loop": func(s *fixture) (*world.Machine, func()) {
		var p *world.Process
		for range 3 {
			p = s.process(s.machine(), "http:/", "--drain", "0s")
			p.AwaitRegistration(s.service)
		}
		return p.Machine, func() {
			s.crashes(p)()()
			p.AwaitRegistration(s.service)
		}
	},
	"flaky-check": func(s *fixture) (*world.Machine, func()) {
		v := s.newChain("west", "check: {http: {}, interval: 1s}").stores[1]
		s.awaitEndpoint(s.service+"-store", v.machine, "healthy")
		return v.machine, func() {
			repair := v.failsItsCheck()
			s.awaitEndpoint(s.service+"-store", v.machine, "unhealthy")
			repair()
			s.awaitEndpoint(s.service+"-store", v.machine, "healthy")
		}
	},
}

func (s *fixture) awaitEndpoint(service string, m *world.Machine, state string) {
	s.Helper()
	line := regexp.MustCompile(naming(m).String() + `.*\s` + state + `\s`)
	s.Await("the endpoint to be "+state, func() error {
		if out := s.replica.CLI("endpoints", service).Out; !line.MatchString(out) {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
}

func TestAnEndpointThatFlapsIsNamedThroughout(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	names := []string{"crash-loop", "flaky-check"}
	newTestbed(t, world.Region{Name: "west"}).playAll(t, names, func(_ int, s *fixture) {
		about := regexp.MustCompile(s.service)
		m, flap := flappers[s.name](s)
		var known time.Time
		cycle := time.Tick(flapEvery)
		for i := range 4 {
			flap()
			if i == 1 { // one outage is no pattern
				known = time.Now().Add(2 * time.Second)
			}
			<-cycle
		}
		results := s.checks.since(known, about)
		if len(results) < 5 {
			s.Fatalf("expected checks throughout two cycles, found %d", len(results))
		}
		for _, r := range results {
			if len(r.problems) == 0 || !naming(m).MatchString(r.problems[0].GetFound()) {
				s.Fatalf("after %.0f s, expected the address %s, found %v", r.began.Sub(known).Seconds(), m.Address(), r.problems)
			}
		}
		s.Logf("check says\n%s", describe(results[len(results)-1].problems[0]))
		s.Patience += time.Minute
		s.awaitQuiet(about, uncounted)
	})
}

// awaitCheck waits until the warnings and errors of a replica's check, except that it has few replicas, pass a test.
func awaitCheck(w *world.World, r *fleet.Replica, what string, test func([]*pb.Problem) error) {
	w.Helper()
	w.Await(what, func() error {
		problems, err := problemsOf(r)
		if err != nil {
			return err
		}
		return test(problems)
	})
	w.Logf("check says\n%s", r.CLI("check").Out)
}

// areEffects returns an error unless the problems are some causes with a code, and then at least so many effects of those.
func areEffects(problems []*pb.Problem, code string, least int) error {
	effects := 0
	for _, g := range health.ByCause(problems) {
		if g.Cause.GetCode() != code {
			return fmt.Errorf("expected only %s and its effects, found %s", code, describe(g.Cause))
		}
		effects += len(g.Effects)
	}
	if effects < least || problems[0].GetCode() != code {
		return fmt.Errorf("expected %s first, with at least %d effects, found %v", code, least, problems)
	}
	return nil
}

func TestALostRegionIsOneFinding(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	// With a third region, west does not take itself for isolated.
	testbed := newTestbed(t, world.Region{Name: "west"}, world.Region{Name: "east"}, world.Region{Name: "north"})
	testbed.playAll(t, []string{"far-away"}, func(_ int, s *fixture) {
		c := s.newChain("east", "check: {http: {}}")
		s.healthyCalls(s.get("/"))
		s.Replica("east").Kill()
		for _, v := range c.stores {
			v.machine.PowerOff()
		}
		awaitCheck(s.World, s.replica, "one finding", func(problems []*pb.Problem) error {
			for _, service := range c.services {
				if !slices.ContainsFunc(problems, func(p *pb.Problem) bool { return slices.Contains(p.GetServices(), service) }) {
					return fmt.Errorf("no problem is about %s: %v", service, problems)
				}
			}
			return areEffects(problems, "region-out", 3)
		})
	})
}

func TestAnEndpointInAnotherNetworkIsNamedInBothRegions(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	testbed := newTestbed(t, world.Region{Name: "west", Network: "west", Gateways: 1}, world.Region{Name: "east", Network: "east", Gateways: 1})
	testbed.playAll(t, []string{"overseas"}, func(_ int, s *fixture) {
		c := s.newChain("east", "")
		c.broken = c.stores[1]
		s.healthyCalls(s.get("/"))
		c.broken.answers(status(500))()
		// All clients are in west, so east must ask for their counts and their calls.
		for _, region := range []string{"west", "east"} {
			awaitCheck(s.World, s.Replica(region), "the culprit in "+region, c.blames)
		}
		s.awaitEndpointInViews(c.services[2], c.broken)
		s.Logf("top says\n%s", s.Admin("east", "top", c.services[2], "--by", "endpoint"))
	})
}

func TestReplicasWithoutCPUSaySoFirst(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west", Replicas: 3}, world.Region{Name: "east"}, world.Region{Name: "north"})
	asked := w.Replica("west")
	awaitCheck(w, asked, "a healthy federation", isQuiet)

	stop := make(chan struct{})
	var starving sync.WaitGroup
	feed := sync.OnceFunc(func() {
		close(stop)
		starving.Wait()
	})
	defer feed()
	for i, r := range w.Replicas("west") {
		starving.Go(func() { starve(r.PID(), 2500*time.Millisecond+time.Duration(i)*700*time.Millisecond, stop) })
	}
	w.Patience += time.Minute
	// Every answer must have the cause. They differ in their effects, so the test waits for some that have any.
	withEffects := 0
	w.Await("findings that blame the network", func() error {
		problems, err := problemsOf(asked)
		if err != nil || !slices.ContainsFunc(problems, func(p *pb.Problem) bool { return p.GetCode() != "replica-paused" }) {
			return errors.Join(errors.New("there are none"), err)
		}
		if err := areEffects(problems, "replica-paused", 1); err != nil {
			w.Fatal(err)
		}
		if withEffects++; withEffects < 5 {
			return fmt.Errorf("%d checks had some", withEffects)
		}
		return nil
	})
	advice := regexp.MustCompile(`UDP to \D|firewall`) // "UDP to" an address is what an effect has found
	if out := asked.CLI("check", "--timeout", "1m").Out; advice.MatchString(out) {
		t.Errorf("check advises to look at the network:\n%s", out)
	} else {
		t.Logf("check says\n%s", out)
	}
	feed()
	awaitCheck(w, asked, "the pauses to be forgotten", func(problems []*pb.Problem) error {
		// The other regions have been lost too often by now, which is true.
		return isQuiet(slices.DeleteFunc(problems, func(p *pb.Problem) bool { return p.GetCode() == "region-flapping" }))
	})
}

// starve lets a process run only briefly between pauses, until a channel is closed.
func starve(pid int, pause time.Duration, stop <-chan struct{}) {
	hold := func(signal syscall.Signal, length time.Duration) bool {
		_ = syscall.Kill(pid, signal) // the process outlives the test
		select {
		case <-stop:
			return false
		case <-time.After(length):
			return true
		}
	}
	for running := true; running; {
		hold(syscall.SIGSTOP, pause)
		running = hold(syscall.SIGCONT, 400*time.Millisecond)
	}
}

func isQuiet(problems []*pb.Problem) error {
	if len(problems) > 0 {
		return errors.New(describe(problems[0]))
	}
	return nil
}
