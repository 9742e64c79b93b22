package replica

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/await"
)

// After an upgrade, the replica's record in Raft must have the version of the running binary, not the one that init stored.
func TestReplicaReportsRunningBuild(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		if operator.Build() == "" {
			t.Fatal("the toolchain wrote no version into this test")
		}
		r := startFirstReplica(t, "west", "west-0", noServices) // the data directory records the build "test"
		await.True(t, waitTimeout, "the record to name the build that runs", func() bool {
			var record *catalog.Replica
			r.region.Read(func(s *state.State) { record = s.Replica("west-0") })
			return record != nil && record.Build == operator.Build()
		})
	})
}
