package diagnose

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/source/probe"
)

// Only the first replica runs the health check, but check must show its error on both.
func TestHealthCheckErrorIsSharedWithAllReplicas(t *testing.T) {
	region := []*View{healthyView(), healthyViewOn("us-west-1")}
	for _, v := range region {
		v.Services = []*catalog.Service{serviceOf("checkout", catalog.Unhealthy)}
		v.Services[0].Backends[0].Set.Check = &catalog.Check{}
	}
	checks := &HealthChecks{}
	target := probe.Target{Key: probe.Key{Set: region[0].Services[0].Backends[0].Set.SetKey}, Address: "10.0.0.7:80"}
	checks.NoteFailure(target, errors.New("found 503"), noon)
	region[0].Features = append(region[0].Features, checks)
	for _, result := range checkOnEach(t, region...) {
		if found := result.GetProblems()[0].GetFound(); !strings.HasSuffix(found, `health check fails, last at 10.0.0.7:80: "found 503"`) {
			t.Errorf("expected the error of the health check, found %s", found)
		}
	}
	region[0].Now = noon.Add(time.Minute)
	region[0].ownProblems() // drops expired errors
	if old := checks.CheckErrors(); len(old) != 0 {
		t.Errorf("expected the error to be forgotten after a minute, found %v", old)
	}
}

type fixedCheckErrors struct {
	feature.Snapshot
	errors map[catalog.SetKey]string
}

func (f fixedCheckErrors) CheckErrors() map[catalog.SetKey]string { return f.errors }

// The probes of a held lease fail like any health check, but only the leases know that its machine is silent.
func TestCheckErrorsPreferAnotherSourceToTheProbes(t *testing.T) {
	set := catalog.SetKey{Cluster: "us-west-0"}
	probes := &HealthChecks{}
	probes.NoteFailure(probe.Target{Key: probe.Key{Set: set}}, errors.New("no answer"), noon)
	machines := fixedCheckErrors{errors: map[catalog.SetKey]string{set: "the machine has died"}}
	for _, snapshots := range [][]feature.Snapshot{{probes, machines}, {machines, probes}} {
		if found := checkErrorsOf(snapshots)[set]; found != machines.errors[set] {
			t.Errorf("found %q", found)
		}
	}
}

// Unknown health is reported only once it has lasted for the interval of the health check, here a minute, plus 20 s
// (firstResultWithin). Each step advances the clock by after, so the third is at 80 s. A result of the check restarts that time.
func TestNewServiceHasTimeForItsFirstHealthCheck(t *testing.T) {
	v := healthyView()
	v.Features = append(v.Features, &HealthChecks{})
	for i, step := range []struct {
		after    time.Duration
		health   catalog.Health
		problems int
	}{
		{health: catalog.Unknown},
		{after: firstResultWithin, health: catalog.Unknown},
		{after: time.Minute, health: catalog.Unknown, problems: 1},
		{after: time.Second, health: catalog.Healthy},
		{after: time.Second, health: catalog.Unknown},
	} {
		v.Now = v.Now.Add(step.after)
		v.Services = []*catalog.Service{serviceOf("checkout", step.health)}
		v.Services[0].Backends[0].Set.Check = &catalog.Check{Interval: time.Minute}
		if found := v.checkServices(); len(found) != step.problems {
			t.Errorf("step %d: expected %d problems, found %v", i, step.problems, found)
		}
	}
}
