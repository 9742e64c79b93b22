package registry

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
)

// The authority region is restored with list 2, while list 5 is in force. List 6 must have the revocations of both, and keep
// asia-east, which the restored registry lacks, unless the registry says that this epoch of it was removed.
func TestNewestListKeepsAllRevocations(t *testing.T) {
	revoked := func(ids ...byte) (out []identity.Revocation) {
		for _, id := range ids {
			out = append(out, identity.Revocation{KeyID: identity.KeyID{id}, At: time.Unix(int64(id), 0)})
		}
		return out
	}
	asia := identity.ListedIntermediate{Region: "asia-east", Epoch: 1, KeyID: identity.KeyID{9}}
	restored := identity.List{Sequence: 2, Revoked: revoked(1, 2)}
	inForce := identity.List{Sequence: 5, Revoked: revoked(2, 3), Intermediates: []identity.ListedIntermediate{asia}}
	var emptyRegistry []*catalog.Region
	next := DesiredList("test.example", newestList(restored, inForce), emptyRegistry, &rotation.Plan{}, time.Now())
	if next.Sequence != 6 || len(next.Revoked) != 3 {
		t.Errorf("expected sequence 6 and three revocations, found %d and %v", next.Sequence, next.Revoked)
	}
	if !slices.Contains(next.Intermediates, asia) {
		t.Error("a region that came after the backup is no longer trusted")
	}

	// The registry says that asia-east was removed in epoch 1, the epoch that the list has.
	removedInEpoch1 := []*catalog.Region{{Name: "asia-east", Epoch: 1, Removed: true}}
	gone := DesiredList("test.example", inForce, removedInEpoch1, &rotation.Plan{}, time.Now())
	if slices.Contains(gone.Intermediates, asia) {
		t.Error("a removed region is still trusted")
	}

	// The list has asia-east in epoch 2, so the region joined again after that removal.
	inForce.Intermediates[0].Epoch = 2
	again := DesiredList("test.example", inForce, removedInEpoch1, &rotation.Plan{}, time.Now())
	if !again.ListsRegion("asia-east", 2) {
		t.Error("a region that joined again after the backup is no longer trusted")
	}
}
