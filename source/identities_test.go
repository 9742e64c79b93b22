package source

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestAHalfWrittenFileTakesNoIdentityAway(t *testing.T) {
	published, said := catalog.EndpointSet{Identities: []string{"shop/old"}}, catalog.EndpointSet{Identities: []string{"shop/new"}}
	both := Outlast(said, &published, 10)
	if !slices.Equal(both.Identities, []string{"shop/new", "shop/old"}) || Compare(&both, &published) != Membership {
		t.Errorf("expected both as a change, found %v", both.Identities)
	}
}
