package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
)

// waitTimeout is the timeout for conditions that normally take milliseconds or seconds. It is generous, because a loaded machine
// can pause the test.
const waitTimeout = time.Minute

// retryIfTooSlow runs a scenario that must finish within a duration, such as the hold of a drill. If the machine was too slow for that,
// try returns the reason, and is repeated with twice the duration. A real bug fails every attempt.
func retryIfTooSlow(t *testing.T, name string, d time.Duration, try func(t *testing.T, name string, d time.Duration) (failure string)) {
	t.Helper()
	for n := range 3 {
		failure := try(t, fmt.Sprintf("%s-%d", name, n), d)
		if failure == "" {
			return
		}
		t.Logf("with %s: %s", d, failure)
		d *= 2
	}
	t.Fatal("the scenario failed all three attempts; the log above has the reasons")
}

// voters is how many replicas vote, as far as the agent knows.
func voters(a *agent) (count int) {
	for _, s := range a.region.Servers() {
		if s.Voter {
			count++
		}
	}
	return count
}

// hasThreeVoters reports whether the region can lose a replica. A leader lists a new voter before any other replica has that entry
// of the log, so a consistent read must confirm it.
func hasThreeVoters(t *testing.T, a *agent) bool {
	if voters(a) != 3 || a.region.CatchUp(t.Context()) != nil {
		return false
	}
	return voters(a) == 3 // a new leader may have dropped the entry
}

// awaitLeader waits for a leader among the agents, and returns its index.
func awaitLeader(t *testing.T, all []*agent) (at int) {
	t.Helper()
	await.True(t, waitTimeout, "somebody leads", func() bool {
		at = slices.IndexFunc(all, func(a *agent) bool { return a.region.IsLeader() })
		return at >= 0
	})
	return at
}

// handOver transfers the leadership to another agent. Raft times out a transfer after 300 ms, so it is retried until the leader
// has changed.
func handOver(t *testing.T, all []*agent) {
	t.Helper()
	first := awaitLeader(t, all)
	await.True(t, waitTimeout, "another replica leads", func() bool {
		now := awaitLeader(t, all)
		if now == first {
			_ = all[first].region.TransferLeadership()
		}
		return now != first
	})
}
