package rotation

import (
	"testing"
	"time"

	"github.com/federator/federator/identity"
)

// What a CA of east has signed stays valid after the CA is replaced or the region is removed. Only a taint invalidates it.
func TestSignersExcludeOnlyTaintedCAs(t *testing.T) {
	now := time.Now()
	first, second, recreated := Key{ID: identity.KeyID{1}}, Key{ID: identity.KeyID{2}}, Key{ID: identity.KeyID{3}}
	p := New("west", Key{ID: identity.KeyID{9}}, now)
	apply := func(action Action, k Key) {
		p = p.Successor()
		p.Apply(Step{Action: action, Level: Intermediate, Region: "east", Key: k}, now)
	}
	expect := func(when string, k Key, want, wantTainted bool) {
		t.Helper()
		keys := p.Signers(identity.List{})
		if (keys.CAs[k.ID] == "east") != want || keys.Tainted["east"] != wantTainted {
			t.Errorf("%s: expected key %d valid=%t and region tainted=%t; found %+v", when, k.ID[0], want, wantTainted, keys)
		}
	}
	const validKey, invalidKey = true, false
	const regionTainted, regionUntainted = true, false
	apply(Adopt, first)
	apply(Prepare, second)
	apply(Activate, second)
	apply(Remove, first)
	expect("CA replaced", first, validKey, regionUntainted)
	apply(Forget, Key{}) // removes the region
	expect("region removed", second, validKey, regionUntainted)
	p.Taint(Order{Level: Intermediate, Region: "east"}, now)
	expect("tainted afterwards", second, invalidKey, regionTainted)
	// A region counts as tainted once any of its CAs was, even if its new CA is valid.
	apply(Adopt, recreated)
	expect("region created again", recreated, validKey, regionTainted)
	apply(Forget, Key{}) // removes the region
	expect("region removed again", recreated, validKey, regionUntainted)
	expect("region removed again", first, invalidKey, regionUntainted)
	if !p.Signers(identity.List{}).Recovered["east"] {
		t.Error("the signatures of the first CA are not known to be invalid")
	}
	p.Taint(Order{Level: Intermediate, Region: "east"}, now)
	expect("tainted again", recreated, invalidKey, regionTainted)
}
