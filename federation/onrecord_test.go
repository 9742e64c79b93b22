package federation

import (
	"errors"
	"strings"
	"testing"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/peering/enroll"
)

// A voter that has just started has yet to hear who is in its region. Its word must not make
// anybody throw a data directory away.
func TestOnlyTheLeaderSaysThatAReplicaIsNotOnRecord(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	a := initialise(t, "us-west", "a", "")
	replicas := []*agent{a, a.admit(t, "us-west", "b", ""), a.admit(t, "us-west", "c", "")}
	await.True(t, longest, "three voters with the authority", func() bool {
		for _, r := range replicas {
			if _, ok := r.keystore.Signer(); !ok || voters(r) != 3 {
				return false
			}
		}
		return true
	})
	stranger, err := identity.NewSource()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := stranger.Request(identity.ReplicaID("test.example", "us-west", "d"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range replicas {
		await.True(t, patience, "a word of "+r.info.Replica.Name, func() bool {
			leads := r.region.IsLeader()
			_, err := r.certs.SignEnrolled(csr)
			if leads != r.region.IsLeader() {
				return false // whichever it was
			}
			if leads {
				return errors.Is(err, enroll.ErrUnknownReplica) && strings.Contains(err.Error(), "only if it was removed")
			}
			return errors.Is(err, enroll.ErrUnavailable) && !strings.Contains(err.Error(), "empty data directory")
		})
	}
}

// It holds neither the region's authority nor its lead, and has its siblings sign.
func TestAStandbyLetsAReplicaIn(t *testing.T) {
	t.Parallel()
	a := initialise(t, "us-west", "a", "")
	b := a.admit(t, "us-west", "b", "")
	await.True(t, patience, "b has the gossip keys", func() bool { return b.keystore.Keyring().Version > 0 })
	c := b.admit(t, "us-west", "c", "")
	await.True(t, longest, "all know each other", func() bool {
		return len(a.members.Siblings()) == 2 && len(b.members.Siblings()) == 2 && len(c.members.Siblings()) == 2
	})
}
