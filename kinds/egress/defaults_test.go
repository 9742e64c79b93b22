package egress

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/defaults"
)

func TestDefaultsCombineWithThePoliciesOfANamespace(t *testing.T) {
	const (
		mirror = `"egress": {"allow": [{"networks": ["10.0.0.0/8"], "ports": [443]}, {"externalServices": ["pay"]}]}`
		own    = `{"allow": [{"networks": ["10.1.0.0/16", "192.0.2.1"]}, {"externalServices": ["*"]}]}`
		all    = "10.1.0.1:443 10.1.0.1:80 10.2.0.1:443 192.0.2.1:443 pay mail"
	)
	for _, tt := range []struct{ name, federation, own, allowed string }{
		{"default deny", `"egress": {"defaultDeny": true}`, "", ""},
		{"alone", mirror, "", "10.1.0.1:443 10.2.0.1:443 pay"},
		{"another region", `"regions": ["east"], ` + mirror, "", all},
		{"an excepted namespace", `"exceptNamespaces": ["shop"], ` + mirror, "", all},
		{"a dry run", `"egress": {"defaultDeny": true, "dryRun": true}`, "", all},
		{"a namespace's dry run", `"egress": {"defaultDeny": true}`, `{"dryRun": true, "allow": [{"externalServices": ["*"]}]}`, ""},
		{"a namespace enforces a dry run", `"egress": {"defaultDeny": true, "dryRun": true}`, `{"defaultDeny": true, "dryRun": false}`, ""},
		{"a namespace denies by default", `"egress": {"defaultDeny": false}`, `{"defaultDeny": true}`, ""},
		{"a namespace cannot take an allow rule back", mirror, `{"defaultDeny": true}`, "10.1.0.1:443 10.2.0.1:443 pay"},
		{"allow rules add up", mirror, own, all},
		{"final", `"final": true, ` + mirror, own, "10.1.0.1:443 pay"},
		{"an unknown field", `"egress": {"allow": [{"externalServices": ["pay"]}], "later": 1}`, "", ""},
	} {
		var objects []*Object
		if tt.own != "" {
			objects = append(objects, Decode("own", []byte(tt.own)))
		}
		effect, _ := Combine(objects)
		set := defaults.NewSet([]*defaults.Object{defaults.Decode("federationpolicy", "all", []byte("{"+tt.federation+"}"))})
		effect = NewDefaults(set).Apply(effect, "west", "shop")
		var allowed []string
		for destination := range strings.FieldsSeq(all) {
			at, notAddress := netip.ParseAddrPort(destination)
			if notAddress == nil && effect.Enforced.Allows(at) || notAddress != nil && effect.Enforced.AllowsService(destination) {
				allowed = append(allowed, destination)
			}
		}
		if found := strings.Join(allowed, " "); found != tt.allowed {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.allowed, found)
		}
		if (effect.DryRun != nil) != (tt.name == "a dry run") {
			t.Errorf("%s: the dry run is %+v", tt.name, effect.DryRun)
		}
	}
}
