package state

import (
	"slices"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestIdentitiesAreRefusedWithOlderReplica(t *testing.T) {
	// The first set requires an older protocol. The command must require the newest protocol of all its sets.
	putWithIdentities := func(ids ...string) *PutSets {
		cmd := putWithCheck(catalog.CheckDetail{TLS: true})
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "file", "cart", "e1").Upserts...)
		cmd.Upserts[1].Identities = ids
		return cmd
	}
	f := newFoundedFixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = ChecksProtocol
	f.accept(&UpdateReplica{onlyReplica})
	f.refuse(putWithIdentities("shop/cart"), ErrProtocol)
	f.accept(putWithIdentities())
	onlyReplica.MaxProtocol = IdentitiesProtocol
	f.accept(&UpdateReplica{onlyReplica})
	f.accept(putWithIdentities("shop/cart"))
	if found := f.s.Set(putWithIdentities().Upserts[1].SetKey).Identities; !slices.Equal(found, []string{"shop/cart"}) {
		t.Errorf("expected shop/cart, found %v", found)
	}
	f.refuse(putWithIdentities("shop/*"), ErrInvalid)
}
