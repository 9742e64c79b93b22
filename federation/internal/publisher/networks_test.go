package publisher

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/source"
)

// Unplaced means that a source could not read the cluster's client networks. The published ones must then stay. Without it, an
// update that lists no networks withdraws them.
func TestUnreadableNetworksStayPublished(t *testing.T) {
	published := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16"), Zone: "a"}}
	for unplaced, want := range map[bool][]catalog.ClientPrefix{true: published, false: nil} {
		u := &source.Update{Unplaced: unplaced}
		d := describe(catalog.Cluster{Prefixes: published}, []sourceState{{Feed: new(Feed), latest: u, good: u}})
		if !slices.Equal(d.prefixes, want) || d.fault != "" {
			t.Errorf("networks that cannot be read %v: expected %v, found %+v", unplaced, want, d)
		}
	}
	f := new(Feed)
	f.note(&source.Update{Unplaced: true})
	if n := f.note(&source.Update{}); !n.needsReconcile {
		t.Error("expected a reconciliation when the networks can be read again")
	}
}
