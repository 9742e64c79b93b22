package istio

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/ingress/edgepolicy"
)

func TestAGatewayNeverAdmitsMoreThanInIstio(t *testing.T) {
	const gateway = `{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: g},
  spec: {selector: {istio: ingressgateway}, servers: [{port: {number: 80, protocol: HTTP}, hosts: ["*"]}]}}`
	const issuer = `
---
{apiVersion: security.istio.io/v1, kind: RequestAuthentication, metadata: {name: r, namespace: istio-system},
  spec: {selector: {matchLabels: {istio: ingressgateway}}, jwtRules: [{issuer: i, jwksUri: "https://login.example/keys"%s}]}}`
	const policy = `
---
{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: a, namespace: istio-system}, spec: {%s}}`
	source := func(action, fields string) string {
		return fmt.Sprintf(policy, "action: "+action+", rules: [{from: [{source: {"+fields+"}}]}]")
	}
	role := func(name string) string {
		return "{when: [{key: 'request.auth.claims[role]', values: [" + name + "]}]}"
	}
	tokens := fmt.Sprintf(issuer, "")
	for _, c := range []struct{ name, input, want string }{
		{"a mesh-wide policy that allows nothing", fmt.Sprintf(policy, ""), "closed"},
		{"a rule for all", fmt.Sprintf(policy, "rules: [{}]"), ""},
		{"only callers of the mesh", source("ALLOW", "namespaces: [shop]"), "closed"},
		{"a denied namespace", source("DENY", "namespaces: [shop]"), ""},
		{"all but a namespace denied", source("DENY", "notNamespaces: [shop]"), "closed"},
		{"an allowed address", source("ALLOW", "ipBlocks: [192.0.2.1]"), "allow [192.0.2.1/32]"},
		{"all but a network denied", source("DENY", "notRemoteIpBlocks: [192.0.2.0/24]"), "allow [192.0.2.0/24]"},
		{"a rule for all in another namespace", source("ALLOW", "ipBlocks: [192.0.2.1]") + strings.Replace(
			fmt.Sprintf(policy, "selector: {matchLabels: {istio: ingressgateway}}, rules: [{}]"), "istio-system", "shop", 1), "allow [192.0.2.1/32]"},
		{"a malformed address", source("DENY", "ipBlocks: [192.0.2]"), "closed"},
		{"a denied path", fmt.Sprintf(policy, "action: DENY, rules: [{to: [{operation: {paths: [/admin]}}]}]"), "closed"},
		{"an allowed path", fmt.Sprintf(policy, "rules: [{to: [{operation: {paths: [/open]}}]}]"), "closed"},
		{"a token without an issuer", source("ALLOW", `requestPrincipals: ["*"]`), "closed"},
		{"a token", tokens + source("DENY", `notRequestPrincipals: ["*"]`), "token []"},
		{"a subject", tokens + source("ALLOW", "requestPrincipals: [i/ann]"), "token [{iss [i]} {sub [ann]}]"},
		{"a subject by its prefix", tokens + source("ALLOW", "requestPrincipals: [i/a*]"), "closed token []"},
		{"a denied subject", tokens + source("DENY", "requestPrincipals: [i/ann]"), "closed token []"},
		{"either of two roles", tokens + fmt.Sprintf(policy, "rules: ["+role("a")+", "+role("b")+"]"), "token [{role [a b]}]"},
		{"a role or any token", tokens + fmt.Sprintf(policy, "rules: ["+role("a")+", {from: [{source: {requestPrincipals: ['*']}}]}]"), "token []"},
		{"an issuer alone", tokens, "token []"},
		{"a header that clients could forge", fmt.Sprintf(issuer, ", outputPayloadToHeader: x-claims"), "closed"},
		{"an unknown server", fmt.Sprintf(policy, "action: CUSTOM, provider: {name: opa}, rules: [{}]"), "closed"},
		{"a misspelled condition", source("DENY", "ipBlock: [192.0.2.1]"), "closed"},
	} {
		var found []string
		result := convert(t, gateway+c.input)
		for _, o := range result.Objects {
			p, _ := o.Spec.(edgepolicy.Policy)
			switch addresses := p.ClientAddresses; {
			case addresses == nil:
			case slices.Contains(addresses.Deny, "0.0.0.0/0") && slices.Contains(addresses.Deny, "::/0"):
				found = append(found, "closed")
			default:
				found = append(found, fmt.Sprint("allow ", addresses.Allow))
			}
			if p.JWT != nil {
				found = append(found, fmt.Sprint("token ", p.JWT.Claims))
			}
		}
		if got := strings.Join(found, " "); got != c.want {
			t.Errorf("%s: got %q, want %q\n%s", c.name, got, c.want, transcript(result))
		}
	}
}
