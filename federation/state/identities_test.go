package state

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// A set with identities is refused until the region's only replica is upgraded to raftprotocol.Identities. A wildcard is never valid.
func TestIdentitiesAreRefusedWithOlderReplica(t *testing.T) {
	// The command writes two sets, and the second has the identities. The first has a TLS health check, which requires only
	// raftprotocol.CheckDetails, the version before raftprotocol.Identities. It is here to catch code that stops at the first set with a
	// requirement.
	putWithIdentities := func(ids ...string) *PutSets {
		cmd := putWithCheck(catalog.CheckDetail{TLS: true})
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "file", "cart", "e1").Upserts...)
		cmd.Upserts[1].Identities = ids
		return cmd
	}
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = raftprotocol.CheckDetails
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustRefuse(putWithIdentities("shop/cart"), ErrProtocol)
	f.mustApply(putWithIdentities())
	onlyReplica.MaxProtocol = raftprotocol.Identities
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithIdentities("shop/cart"))
	if found := f.state.Set(putWithIdentities().Upserts[1].SetKey).Identities; !slices.Equal(found, []string{"shop/cart"}) {
		t.Errorf("expected shop/cart, found %v", found)
	}
	f.mustRefuse(putWithIdentities("shop/*"), ErrInvalid)
}
