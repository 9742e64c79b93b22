package rolloutrun

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/signals/loadreport"
)

// lastStep simulates a region's leader during a step of 100 %, on the clock of a synctest bubble.
type lastStep struct {
	*Runner
	view        *canary.View
	outageTimer *outageTimer
	founded     time.Time
	// endpoints is the number of the new version's endpoints, which are all healthy.
	endpoints int
}

// What a client reports in one second.
type reporting int

const (
	disconnected reporting = iota
	answered               // 20 successful requests
	refused                // a report without requests
)

func newLastStep(t *testing.T, stepTimeout time.Duration) *lastStep {
	s := &lastStep{Runner: &Runner{Members: &membership.Members{}, Load: loadreport.NewStore()},
		outageTimer: &outageTimer{}, founded: time.Now(), endpoints: 1}
	s.Members.Self.Region = "west"
	s.Catalog = catalogOf(t, rolloutRecords("checkout", 1, canary.Ballot{
		Granted:  time.Now(),
		Steps:    []canary.Step{{Number: 5, Percent: 100, Started: time.Now()}},
		Baseline: canary.Measurement{Requests: 2000, Samples: 2000, PerSecond: 20},
	}))
	s.view = new(*s.Catalog.Rollout("checkout1"))
	s.view.Spec.Interval, s.view.Spec.StepTimeout = traffic.Duration(time.Hour), traffic.Duration(stepTimeout)
	return s
}

func (s *lastStep) restart()      { s.Load, s.outageTimer = loadreport.NewStore(), &outageTimer{} }
func (s *lastStep) changeLeader() { s.outageTimer = &outageTimer{} }

// run lets time pass, and returns the reason for a rollback, or "".
func (s *lastStep) run(length time.Duration, client reporting) string {
	for range length / time.Second {
		time.Sleep(time.Second)
		now, service := time.Now(), catalog.ServiceName(checkout)
		row := loadreport.Row{Key: loadreport.Key{Caller: "web", ClientRegion: "west", Service: service}}
		switch client {
		case answered:
			row.Kind, row.Version, row.Requests = loadreport.GRPC, catalog.ServiceName(v2), 20
		case refused:
			row.Kind, row.Version, row.Requests = loadreport.Quiet, service, 20*loadreport.QuietScale
		}
		s.Load.Add(now, row)
		o := s.observe(s.view, now)
		o.Healthy, o.Endpoints = s.endpoints, s.endpoints
		s.measureOutage(s.outageTimer, s.view, &o, s.founded, now)
		d := rollout.Decide(rollout.Situation{Now: now, Region: "west", View: s.view, Judgement: rollout.Judge(s.view.Spec, o),
			Interrupted: s.outageTimer.interrupted})
		if d != nil && d.Ballot.Abort != nil {
			return d.Ballot.Abort.Reason
		}
	}
	return ""
}

func TestNoFaultOfTheReplicasRollsAGoodVersionBack(t *testing.T) {
	faults := []func(*lastStep){
		(*lastStep).restart,
		(*lastStep).changeLeader,
		func(s *lastStep) { s.Load.Interrupt(time.Now()) }, // another replica has the client, and fails
		func(*lastStep) { time.Sleep(2 * time.Minute) },    // the leader is paused
		func(*lastStep) {},                                 // the client cannot reach any replica
	}
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			s, random := newLastStep(t, 0), rand.New(rand.NewPCG(seed, 0))
			for range 6 {
				reason := s.run(time.Duration(random.IntN(20))*time.Second, answered)
				faults[random.IntN(len(faults))](s)
				if reason += s.run(time.Duration(random.IntN(150))*time.Second, disconnected); reason != "" {
					t.Fatalf("seed %d: %s", seed, reason)
				}
			}
		})
	}
}

func TestAVersionThatRefusesConnectionsIsRolledBackEvenAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLastStep(t, 0)
		s.run(10*time.Second, answered)
		s.restart()
		if reason := s.run(time.Minute, disconnected) + s.run(8*time.Second, refused); reason != "" {
			t.Fatalf("expected no rollback before the client has confirmed 10 s of silence, found %s", reason)
		}
		if reason := s.run(3*time.Second, refused); !strings.Contains(reason, "may refuse connections") {
			t.Errorf("expected a rollback, found %q", reason)
		}
	})
}

func TestAStepsTimeoutWaitsForClientsThatLostTheirReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLastStep(t, time.Minute)
		s.run(50*time.Second, answered)
		s.restart()
		if reason := s.run(2*time.Minute, disconnected) + s.run(50*time.Second, answered); reason != "" {
			t.Fatalf("expected the timeout to begin again, found %s", reason)
		}
		if reason := s.run(15*time.Second, answered); !strings.Contains(reason, "did not pass within 1m0s") {
			t.Errorf("expected the step to time out, found %q", reason)
		}
	})
}

func TestAnEmptiedReplicaWaitsForTheEndpointsToBePublished(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newLastStep(t, 0)
			s.run(10*time.Second, answered)
			if restarted {
				s.restart()
			}
			s.endpoints = 0
			if reason := s.run(time.Minute, answered); (reason == "") != restarted {
				t.Errorf("restarted: %t; found the reason %q", restarted, reason)
			}
		})
	}
}
