package replica

import (
	"slices"
	"time"

	"github.com/federator/federator/test/support/await"
)

// waitTimeout is the timeout for conditions that normally take milliseconds or seconds. It is generous, because in real time a
// loaded machine can pause the test.
const waitTimeout = time.Minute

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
func hasThreeVoters(t *testbed, a *agent) bool {
	if voters(a) != 3 || a.region.CatchUp(t.Context()) != nil {
		return false
	}
	return voters(a) == 3 // a new leader may have dropped the entry
}

// awaitLeader waits for a leader among the agents, and returns its index.
func awaitLeader(t *testbed, all []*agent) (at int) {
	t.Helper()
	await.True(t, waitTimeout, "somebody leads", func() bool {
		at = slices.IndexFunc(all, func(a *agent) bool { return a.region.IsLeader() })
		return at >= 0
	})
	return at
}

// handOver transfers the leadership to another agent. Raft times out a transfer after 300 ms, so it is retried until the leader
// has changed.
func handOver(t *testbed, all []*agent) {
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
