package edgepolicy

import (
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

func TestDecodeKeepsWhatRelease07Admitted(t *testing.T) {
	for fields, want := range map[string]struct {
		anyAudience, expires bool
	}{
		``:                           {true, false},
		`"audiences": ["shop"],`:     {false, false},
		`"requireExpiration": true,`: {true, true},
		`"audiences": ["shop"], "requireExpiration": true,`: {false, true},
		`"anyAudience": true, "requireExpiration": false,`:  {true, false},
	} {
		stored := `{"targetRefs": [{"kind": "Gateway", "name": "g"}], "jwt": {"providers": [{"issuer": "a", ` + fields +
			`"jwks": {"url": "https://a.example"}}]}}`
		r := Resolve(Decode(traffic.Origin{Kind: Kind}, []byte(stored)), nil)
		p := r.Spec.JWT.Providers[0]
		if r.Invalid != "" || p.AnyAudience != want.anyAudience || p.RequiresExpiration() != want.expires {
			t.Errorf("%s: expected %+v, found %+v and the error %q", fields, want, p, r.Invalid)
		}
	}
}
