package publisher

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// Unplaced means that a source could not read the cluster's client networks. The published ones must then stay. Without it, an
// update that lists no networks withdraws them.
func TestUnreadableNetworksStayPublished(t *testing.T) {
	published := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16"), Zone: "a"}}
	for _, c := range []struct {
		unplaced bool
		want     []catalog.ClientPrefix
	}{
		{unplaced: true, want: published},
		{unplaced: false, want: nil},
	} {
		update := &source.Update{Unplaced: c.unplaced}
		got := describe(catalog.Cluster{Prefixes: published}, []sourceState{{Feed: new(Feed), latest: update, good: update}})
		if !slices.Equal(got.prefixes, c.want) || got.fault != "" {
			t.Errorf("Unplaced is %v: expected networks %v and no fault, found %+v", c.unplaced, c.want, got)
		}
	}

	f := new(Feed)
	f.store(&source.Update{Unplaced: true})
	if n := f.store(&source.Update{}); !n.needsReconcile {
		t.Error("expected a reconciliation when the networks can be read again")
	}
}
