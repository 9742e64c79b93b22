package state

import (
	"slices"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestIdentitiesAreRefusedWithOlderReplica(t *testing.T) {
	// The first set requires an older protocol. The command must require the newest protocol of all its sets.
	naming := func(ids ...string) *PutSets {
		cmd := putWithCheck(catalog.CheckDetail{TLS: true})
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "file", "cart", "e1").Upserts...)
		cmd.Upserts[1].Identities = ids
		return cmd
	}
	f := newFoundedFixture(t)
	only := replica("a", "west-1")
	only.MaxProtocol = ChecksProtocol
	f.accept(&UpdateReplica{only})
	f.refuse(naming("shop/cart"), ErrProtocol)
	f.accept(naming())
	only.MaxProtocol = IdentitiesProtocol
	f.accept(&UpdateReplica{only})
	f.accept(naming("shop/cart"))
	if found := f.s.Set(naming().Upserts[1].SetKey).Identities; !slices.Equal(found, []string{"shop/cart"}) {
		t.Errorf("expected shop/cart, found %v", found)
	}
	f.refuse(naming("shop/*"), ErrInvalid)
}
