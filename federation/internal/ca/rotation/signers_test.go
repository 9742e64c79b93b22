package rotation

import (
	"testing"
	"time"

	"github.com/federator/federator/identity"
)

func TestSignersExcludeOnlyTaintedCAs(t *testing.T) {
	now := time.Now()
	first, second, recreated := Key{ID: identity.KeyID{1}}, Key{ID: identity.KeyID{2}}, Key{ID: identity.KeyID{3}}
	p := New("west", Key{ID: identity.KeyID{9}}, now)
	do := func(action Action, k Key) {
		p = p.Successor()
		p.Apply(Step{Action: action, Level: Intermediate, Region: "east", Key: k}, now)
	}
	counts := func(when string, k Key, want, wantTainted bool) {
		t.Helper()
		if cas, tainted := p.Signers(identity.List{}); (cas[k.ID] == "east") != want || tainted["east"] != wantTainted {
			t.Errorf("%s: expected key %d to count: %t, and a taint: %t; found %v, %v", when, k.ID[0], want, wantTainted, cas, tainted)
		}
	}
	do(Adopt, first)
	do(Prepare, second)
	do(Activate, second)
	do(Remove, first)
	counts("replaced", first, true, false)
	do(Forget, Key{})
	counts("removed", second, true, false)
	p.Taint(Order{Level: Intermediate, Region: "east"}, now)
	counts("tainted afterwards", second, false, true)
	do(Adopt, recreated)
	counts("founded again", recreated, true, true)
	do(Forget, Key{})
	counts("and removed again", recreated, true, true)
	counts("and removed again", first, false, true)
}
