//go:build e2e

package performance

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

// restart starts a stopped agent, and returns the time until DNS answers for its first, its last
// and its most recently edited service. The first answer for an unedited service must be right.
func (a *Agent) restart(edited int) time.Duration {
	began := time.Now()
	a.Start()
	for _, i := range []int{0, a.Services.Count - 1} {
		var found []string
		var failure error
		Poll(a.Fleet, "DNS to listen", func() error {
			found, failure = a.Lookup(a.Services.DNSName(i))
			if network := net.Error(nil); errors.As(failure, &network) {
				return failure
			}
			return nil
		})
		a.must(failure)
		a.must(checkAnswer(found, a.Services.Addresses(i)))
	}
	return a.AwaitService(edited).Sub(began)
}

// TestPerformanceRestart measures how soon a restarted agent answers.
//
// The time starts when the agent's process does, and includes the election of a Raft leader. The agent is stopped or killed
// directly after DNS has answered with an edit. The time ends when DNS has answered correctly for the first, the last and the
// edited service.
func TestPerformanceRestart(t *testing.T) {
	result.Require(t)
	const edited = 1
	large, small := StartAgent(t, WithEndpoints(largeEndpoints())), StartAgent(t, WithEndpoints(baselineEndpoints))
	large.AwaitIdle(result.Size(2*time.Second, 100*time.Millisecond))
	for _, end := range []struct {
		signal string
		do     func(*Agent)
	}{{"SIGTERM", (*Agent).Stop}, {"SIGKILL", (*Agent).Kill}} {
		value, baseline := interleave(result.Size(5, 1), large, small, func(a *Agent, _ int) time.Duration {
			a.editFile(edited)
			end.do(a)
			defer a.AwaitIdle(100 * time.Millisecond)
			return a.restart(edited)
		})
		result.Record(t, result.Row{
			Table: "restart", What: "Until DNS answers, with " + result.Thousands(largeEndpoints()) + " endpoints, after " + end.signal,
			Unit: result.Seconds, Value: value, Baseline: baseline, BaselineName: "100 endpoints", MaxRatio: 2,
		})
	}
}
