package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/lab/checker"
	"github.com/federator/federator/test/lab/wrongclock"
	"github.com/federator/federator/test/support/fleet"
)

// Clocks is two regions of three replicas, and one of a single replica. It requires the program of package wrongclock.
func Clocks() Options {
	return Options{Name: "clocks", Regions: []string{"west", "east"}, Replicas: 3, Single: "south"}
}

const (
	// clockError is much longer than clockedFor, so that a wrong clock is past the end of an object, or dates it far ahead.
	clockError = 2 * time.Hour
	clockedFor = "30m"
	// spreadWithin is how soon a command must take effect in all regions.
	spreadWithin = 5 * time.Second
)

// ClockScenarios are those played on [Clocks] in the release check. They are no part of the table.
func ClockScenarios() []Scenario {
	const (
		ahead  = " Check names it. Maintenances, an evacuation and a drill last as long as planned, even those started on that machine."
		behind = " Check names it. A maintenance and an evacuation stay in effect, and can be stopped once the clock is set."
	)
	leader := func(s *Stage) []*replica { return []*replica{s.Leader("east")} }
	return []Scenario{
		{Name: "one clock ahead", Do: func(s *Stage) { clockAhead(s, leader(s)) }, Says: "A leader is two hours ahead." + ahead},
		{Name: "region ahead", Do: func(s *Stage) { clockAhead(s, s.Live("east")) }, Says: "A region is two hours ahead." + ahead},
		{Name: "one clock behind", Do: func(s *Stage) { clockBehind(s, leader(s)) }, Says: "A leader is two hours behind." + behind},
		{Name: "region behind", Do: func(s *Stage) { clockBehind(s, s.Live("east")) }, Says: "A region is two hours behind." + behind},
		{Name: "no majority for a time", Do: withoutMajority,
			Says: "Each region has another time, so an evacuation is dated two hours ahead. Once the clocks are set, another region stops it."},
	}
}

// WrongClock is that the wall clocks of replicas are ahead, or behind if Ahead is negative.
type WrongClock struct {
	Replicas []*replica
	Ahead    time.Duration
}

func (f WrongClock) String() string { return fmt.Sprintf("clock off by %v: %v", f.Ahead, f.Replicas) }

// Touches implements [Fault].
func (f WrongClock) Touches() []string { return []string{f.Replicas[0].Region} }

// Begin implements [Fault]. TLS uses the machine's clock, so a replica that is behind loses its connections.
func (f WrongClock) Begin(w *World) error { return f.set(f.Ahead, w.Strain.Begin) }

// End implements [Fault].
func (f WrongClock) End(w *World) error { return f.set(0, w.Strain.End) }

func (f WrongClock) set(ahead time.Duration, note func(checker.Condition, string)) (err error) {
	for _, r := range f.Replicas {
		if f.Ahead < 0 {
			note(checker.Down, r.String())
		}
		err = errors.Join(err, wrongclock.Set(r, ahead))
	}
	return err
}

// setClocks begins a fault in east that the other replicas contradict, and expects both sides to report it.
func (s *Stage) setClocks(f WrongClock) {
	wrong := f.Replicas[0]
	s.Break(f)
	s.Note("reported within", s.Problems.Named(s.Ctx, s.Bounds.Named,
		by([]string{"west", "south"}, "replica "+wrong.String(), "clock-skew"),
		checker.Expectation{
			By:    func(t checker.Target) bool { return t.String() == wrong.String() },
			Codes: []string{"clock-skew"}, Subject: "replica west/",
		}))
}

// clockBehind gives its commands before the fault. The certificates are younger than the error, so these replicas refuse all peers.
func clockBehind(s *Stage, replicas []*replica) {
	f, right := WrongClock{replicas, -clockError}, s.Live("west")[0]
	maintained := s.maintenance(replicas[0], s.Workloads("east")[0])
	defer s.gone(right, []string{"delete", "maintenance", maintained.workloads[0].Address})
	evacuated := s.evacuate(replicas[0], "west")
	s.setClocks(f)
	s.For(20 * time.Second)
	s.Mend(f)
	s.For(3 * time.Second)
	s.stayedAbsent(maintained)
	s.stayedAbsent(evacuated)
	s.stopEvacuation(right, "west")
}

func clockAhead(s *Stage, replicas []*replica) {
	f, wrong, right := WrongClock{replicas, clockError}, replicas[0], s.Live("west")[0]
	earlier := s.maintenance(right, s.Workloads("east")[0])
	defer s.gone(right, []string{"delete", "maintenance", earlier.workloads[0].Address})
	s.setClocks(f)
	later := s.maintenance(wrong, s.Workloads("south")[0])
	defer s.gone(right, []string{"delete", "maintenance", later.workloads[0].Address})

	drill := s.careful(wrong, "west")
	drill.countedDown(s.Live(""))
	drill.stayedAway(drill.begun.Add(drillRamp+drillHold), s.Regions()...)
	drill.back(drillEnded)

	evacuated := s.evacuate(wrong, "west")
	s.For(3 * time.Second)
	s.Mend(f)
	s.For(3 * time.Second)
	for _, a := range []absence{earlier, later, evacuated} {
		s.stayedAbsent(a)
	}
	s.stopEvacuation(right, "west")
}

func withoutMajority(s *Stage) {
	east, south := WrongClock{s.Live("east"), clockError}, WrongClock{s.Live("south"), 2 * clockError}
	s.Break(east)
	s.Break(south)
	s.Problems.Named(s.Ctx, s.Bounds.Named, by([]string{"west", "south"}, "replica east/", "clock-skew"))
	s.For(2 * time.Second) // until east has the heartbeats of all replicas
	s.done("the evacuation", func() fleet.Result {
		return s.Live("east")[0].CLI("evacuate", "east", "--service", everywhere, "--for", clockedFor)
	})
	s.Mend(east)
	s.Mend(south)
	evacuated := s.awaitAbsence("the evacuation", s.Workloads("east"))
	s.For(3 * time.Second)
	s.stayedAbsent(evacuated)
	s.stopEvacuation(s.Live("west")[0], "east")
}

// absence says that answers for the service everywhere must lack some workloads from a moment on.
type absence struct {
	cause     string
	workloads []*Workload
	since     time.Time
}

func (a absence) isViolatedBy(addresses []string) bool {
	return slices.ContainsFunc(a.workloads, func(l *Workload) bool { return slices.Contains(addresses, l.Address) })
}

func (s *Stage) maintenance(by *replica, l *Workload) absence {
	s.Helper()
	cause := fmt.Sprintf("the maintenance of %s, by %s", l, by)
	s.done(cause, func() fleet.Result {
		return by.CLI("maintenance", "start", l.Address, "--for", clockedFor, "--reason", "the lab")
	})
	return s.awaitAbsence(cause, []*Workload{l})
}

func (s *Stage) evacuate(by *replica, region string) absence {
	s.Helper()
	cause := fmt.Sprintf("the evacuation of %s, by %s", region, by)
	s.done(cause, func() fleet.Result { return by.CLI("evacuate", region, "--service", everywhere, "--for", clockedFor) })
	return s.awaitAbsence(cause, s.Workloads(region))
}

// stopEvacuation repeats the command only if no replica has decided, because it must not be refused.
func (s *Stage) stopEvacuation(by *replica, region string) {
	s.Helper()
	answer(func() fleet.Result { return by.CLI("evacuate", region, "--service", everywhere, "--stop", "--yes") }).OK(s)
	s.Note("stopped everywhere after", s.Soon(s.Bounds.Whole, "the evacuation to end everywhere", s.noEvacuation))
	s.Until(patience, "the ramp to bring traffic back to "+region, func() error { return local(s, region) })
}

func (s *Stage) noEvacuation() error {
	for _, r := range s.Live("") {
		var status *pb.StatusResponse
		err := r.Call(func(_ context.Context, agent pb.OperatorClient) (err error) {
			status, err = agent.Status(s.Ctx, &pb.StatusRequest{})
			return err
		})
		if err != nil {
			return err
		}
		if len(status.GetEvacuations())+len(status.GetScopedEvacuations()) > 0 {
			return fmt.Errorf("%s still reports it", r)
		}
	}
	return nil
}

func (s *Stage) awaitAbsence(cause string, workloads []*Workload) absence {
	s.Helper()
	a := absence{cause: cause, workloads: workloads}
	s.Soon(spreadWithin, cause+" to take effect", func() error {
		for _, r := range s.Live("") {
			if found := s.addresses(r, fleet.ServiceName(everywhere)); a.isViolatedBy(found) {
				return fmt.Errorf("%s answers %v", r, found)
			}
		}
		return nil
	})
	s.story.Say("  in effect: %s", cause)
	a.since = time.Now()
	return a
}

// stayedAbsent judges every answer that the DNS checker has received since an absence began.
func (s *Stage) stayedAbsent(a absence) {
	asked := 0
	for _, found := range s.Lookups.Answers() {
		if found.Name != fleet.ServiceName(everywhere) || !found.Asked.After(a.since) {
			continue
		}
		asked++
		if a.isViolatedBy(found.Addresses) {
			s.Wrong(found.Replica, "an answer that follows "+a.cause, strings.Join(found.Addresses, " ")+" at "+found.Asked.Format(time.StampMilli))
		}
	}
	s.story.Say("  %d lookups during %s", asked, a.cause)
	if asked == 0 {
		s.Wrong(a.cause, "lookups meanwhile", "none")
	}
}
