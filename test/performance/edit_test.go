//go:build e2e

package performance

import (
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

// editByCommand edits a service that is not in the services file with "apply", and
// returns the time until DNS answers.
func (a *Agent) editByCommand() time.Duration {
	i := a.Services.Count
	a.Services.Edit(i)
	path := a.Fleet.Write(region+"/applied.yaml", a.Services.Document(i, i+1))
	began := time.Now()
	a.CLI("apply", "-f", path).OK(a.Fleet)
	return a.AwaitService(i).Sub(began)
}

// editByCall is editByCommand without the start of a process, which would hide the agent's share.
func (a *Agent) editByCall() time.Duration {
	i := a.Services.Count
	a.Services.Edit(i)
	began := time.Now()
	a.applyServices(a.Services.Document(i, i+1))
	return a.AwaitService(i).Sub(began)
}

// An edit parses the whole file, so its time grows with the file. Only the size of 20,000 endpoints has a target.
func TestPerformanceFileEdit(t *testing.T) {
	result.Require(t)
	small := StartAgent(t, WithEndpoints(baselineEndpoints))
	rounds := result.Size(11, 1)
	for _, size := range []struct {
		endpoints int
		max       float64
	}{{endpoints: largeEndpoints() / 100}, {endpoints: largeEndpoints() / 10, max: 0.5}, {endpoints: largeEndpoints()}} {
		large := StartAgent(t, WithEndpoints(size.endpoints))
		large.AwaitIdle(result.Size(2*time.Second, 100*time.Millisecond))
		value, baseline := interleave(rounds, large, small, func(a *Agent, round int) time.Duration {
			defer a.AwaitIdle(result.Size(time.Second, 100*time.Millisecond))
			return a.editFile(round * a.Services.Count / rounds)
		})
		large.Stop()
		result.Record(t, result.Row{
			Table: "changes", What: "One edit in the services file until DNS answers, among " + result.Thousands(size.endpoints) + " endpoints",
			Unit: result.Seconds, Value: value, Baseline: baseline, BaselineName: "100 endpoints", Max: size.max,
		})
	}
}

// TestPerformanceEdit measures the time from an edit until DNS answers with it.
//
// An edit gives the endpoints of one service new addresses, and its time ends with the first DNS answer that has them. It starts
// when the services file is renamed into place, when the command's process or the API call starts, or when the EndpointSlice is
// sent to a real API server. For the file and for Kubernetes, it includes 50 ms in which the agent collects further changes. In
// Kubernetes, the agent has just started, and is still writing other imports.
func TestPerformanceEdit(t *testing.T) {
	result.Require(t)
	large, small := StartAgent(t, WithEndpoints(largeEndpoints())), StartAgent(t, WithEndpoints(baselineEndpoints))
	large.AwaitIdle(result.Size(2*time.Second, 100*time.Millisecond))
	rounds := result.Size(11, 1)
	for _, method := range []struct {
		name, what string
		edit       func(a *Agent, round int) time.Duration
	}{
		{"command", "by `apply`", func(a *Agent, _ int) time.Duration { return a.editByCommand() }},
		{"call", "by the API call of `apply`", func(a *Agent, _ int) time.Duration { return a.editByCall() }},
	} {
		wait := large.ProfileCPU("edit-"+method.name, 10*time.Second)
		value, baseline := interleave(rounds, large, small, func(a *Agent, round int) time.Duration {
			defer a.AwaitIdle(100 * time.Millisecond)
			return method.edit(a, round)
		})
		wait()
		result.Record(t, result.Row{
			Table: "changes", What: "One edit " + method.what + " until DNS answers, among " + result.Thousands(largeEndpoints()) + " endpoints",
			Unit: result.Seconds, Value: value, Baseline: baseline, BaselineName: "100 endpoints", MaxRatio: 5,
		})
	}
}

// TestPerformanceMemory measures the memory of the owner of a large services file.
//
// The owner is the replica that reads the services file and publishes it. The figures are VmRSS and VmHWM of its process. The
// first is the larger of two readings: directly after the last edit, and when the agent is idle again. Provision for the peak.
//
// The last row is the lowest RssAnon of the next 130 s, in which the replica returns its free memory. The first row also counts
// the garbage of the edits, the program file, and the mapped part of the Raft log.
func TestPerformanceMemory(t *testing.T) {
	result.Require(t)
	a := StartAgent(t, WithEndpoints(largeEndpoints()))
	for i := range 3 {
		a.editFile(i)
	}
	resident, _ := Memory(t, a.PID())
	// Work that follows an edit, such as a snapshot, counts too.
	a.AwaitIdle(result.Size(2*time.Second, 100*time.Millisecond))
	later, peak := Memory(t, a.PID())
	// A replica returns memory at most once in two minutes, so a single reading may still have the garbage of the last edit.
	private := PrivateMemory(t, a.PID())
	for range result.Size(130, 0) {
		time.Sleep(time.Second)
		private = min(private, PrivateMemory(t, a.PID()))
	}
	a.ProfileHeap("memory")
	what := "Resident memory of the owner of " + result.Thousands(largeEndpoints()) + " endpoints, after three edits"
	result.Record(t, result.Row{Table: "memory", What: what, Unit: result.Bytes, Value: max(resident, later), Max: 180 << 20})
	result.Record(t, result.Row{Table: "memory", What: "Its peak, including the first load", Unit: result.Bytes, Value: peak})
	result.Record(t, result.Row{Table: "memory", What: "Its memory without mapped files, when it is idle again", Unit: result.Bytes, Value: private})
}
