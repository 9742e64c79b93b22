package replica

import (
	"errors"
	"strings"
	"testing"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/await"
)

// A replica that never joined asks each voter for a certificate. Only the leader may answer that it is unknown, because an
// operator might then delete its data directory. A follower may have an outdated list of members, and must answer
// "unavailable".
func TestUnknownReplicaIsReportedOnlyByLeader(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		replicas := []*agent{a, a.admit(t, "us-west", "b", noServices), a.admit(t, "us-west", "c", noServices)}
		await.True(t, longTimeout, "three voters that hold the region's CA", func() bool {
			for _, r := range replicas {
				if _, ok := r.keystore.Signer(); !ok || voters(r) != 3 {
					return false
				}
			}
			return true
		})
		outsider, err := identity.NewSource()
		if err != nil {
			t.Fatal(err)
		}
		csr, err := outsider.Request(identity.ReplicaID("test.example", "us-west", "d"), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range replicas {
			await.True(t, waitTimeout, "a response from "+r.info.Replica.Name, func() bool {
				leads := r.region.IsLeader()
				_, err := r.certs.SignEnrolled(csr)
				// Try again if the leader changed during the call.
				if leads != r.region.IsLeader() {
					return false
				}
				if leads {
					return errors.Is(err, enroll.ErrUnknownReplica) && strings.Contains(err.Error(), "only if it was removed")
				}
				return errors.Is(err, enroll.ErrUnavailable) && !strings.Contains(err.Error(), "empty data directory")
			})
		}
	})
}

// A standby is not the leader and does not hold the region's CA, so it asks other replicas to sign.
func TestStandbyAdmitsReplica(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		b := a.admit(t, "us-west", "b", noServices) // of two replicas only one votes, so b is a standby
		await.True(t, waitTimeout, "b has the gossip keys", func() bool { return b.keystore.Keyring().Version > 0 })
		c := b.admit(t, "us-west", "c", noServices)
		await.True(t, longTimeout, "all know each other", func() bool {
			return len(a.members.Siblings()) == 2 && len(b.members.Siblings()) == 2 && len(c.members.Siblings()) == 2
		})
	})
}
