package objects

import (
	"testing"

	"github.com/federator/federator/catalog"
)

// taintingCatalog is the catalog of a region whose stolen key has signed a copy. The key is tainted after some calls.
type taintingCatalog struct{ callsBeforeTaint int }

func (c *taintingCatalog) isKeyValid() bool {
	c.callsBeforeTaint--
	return c.callsBeforeTaint >= 0
}

func (c *taintingCatalog) Signs(string) bool { return c.isKeyValid() }

func (c *taintingCatalog) Verdict(string, *catalog.Object) catalog.Verdict {
	if c.isKeyValid() {
		return catalog.Counts
	}
	return catalog.Unsigned
}

func (c *taintingCatalog) Object(catalog.ObjectKey) *catalog.Object { return nil }

// A region that adopted a forgery in its own name would sign it with its next key, and so undo the taint.
func TestIsAdoptableRefusesAForgeryWheneverTheTaintArrives(t *testing.T) {
	forged := catalog.Object{Version: catalog.ObjectVersion{Region: "east"}}
	for calls := range 3 {
		if isAdoptable(&taintingCatalog{callsBeforeTaint: calls}, "east", "west", forged) {
			t.Errorf("east adopts the forgery if the taint arrives after %d calls", calls)
		}
	}
}
