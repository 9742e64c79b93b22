package istio

import (
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// requestAuthentication is a RequestAuthentication that has rules.
type requestAuthentication struct {
	scope
	jwt edgepolicy.JWT
	// isPartial is true if Istio verifies tokens, or sets headers, that jwt does not.
	isPartial bool
}

func (c *conversion) readRequestAuthentications() (all []*requestAuthentication) {
	for _, s := range c.objectsOf("RequestAuthentication") {
		r := &requestAuthentication{scope: c.readScope(s, true)}
		rules := s.spec().get("jwtRules").items()
		remarks := len(c.remarks)
		var converted []*node
		for _, n := range rules {
			if c.readJWTRule(&r.jwt, n) {
				converted = append(converted, n)
			}
		}
		r.isPartial = len(c.remarks) > remarks || s.hasUnreadValue()
		for i, n := range converted {
			c.warn(n, `tokens that never expire are refused, which Istio accepts; if you need them, set "requireExpiration: false"`)
			if r.jwt.Providers[i].AnyAudience {
				c.warn(n, "it has no audiences, so the tokens of other applications are accepted, as in Istio; add audiences")
			}
		}
		if len(rules) > 0 || s.hasUnreadValue() {
			all = append(all, r)
		}
	}
	return all
}

// readJWTRule adds a provider, unless it would accept a request that Istio refuses. It reports whether it did.
func (c *conversion) readJWTRule(jwt *edgepolicy.JWT, n *node) bool {
	provider := edgepolicy.Provider{
		Issuer:    n.get("issuer").text(),
		Audiences: n.get("audiences").texts(),
		JWKS:      edgepolicy.JWKS{URL: n.get("jwksUri").text(), Inline: strings.TrimSpace(n.get("jwks").text())},
	}
	provider.AnyAudience = len(provider.Audiences) == 0
	provider.RequireExpiration = new(true)
	for i, header := range n.get("fromHeaders").items() {
		name := strings.ToLower(header.get("name").text())
		prefix := header.get("prefix").text()
		switch {
		case i == 0 && name == "authorization" && prefix == "Bearer ":
		case i == 0 && name != "authorization" && prefix == "":
			provider.Header = name
		default:
			c.warn(header, `tokens there are not read; use one header: Authorization with "Bearer ", or another without a prefix`)
		}
	}
	for i, cookie := range n.get("fromCookies").items() {
		if i == 0 {
			provider.Cookie = cookie.text()
		} else {
			c.report(cookie, "tokens there are not read, because a provider has one cookie")
		}
	}
	var claims []edgepolicy.ForwardedClaim
	for _, item := range n.get("outputClaimToHeaders").items() {
		claims = append(claims, edgepolicy.ForwardedClaim{
			Claim:  edgepolicy.Claim(item.get("claim").text()),
			Header: strings.ToLower(item.get("header").text()),
		})
	}
	n.get("forwardOriginalToken").flag()
	for _, key := range []string{"fromParams", "timeout", "spaceDelimitedClaims"} { // without these, fewer tokens are accepted
		if field := n.get(key); field != nil {
			c.reportField(field, findRow("RequestAuthentication", "jwtRules."+key))
		}
	}
	errs := validateEdge(edgepolicy.Policy{JWT: &edgepolicy.JWT{Providers: []edgepolicy.Provider{provider}, ForwardClaims: claims}})
	switch {
	case provider.JWKS == edgepolicy.JWKS{}:
		c.warn(n, "its tokens are refused, because there is no discovery; "+
			"copy jwks_uri from the issuer's /.well-known/openid-configuration into jwksUri")
	case len(errs) > 0:
		c.warn(n, "its tokens are refused until you correct it: %v", errs[0])
	case n.firstUnread() != nil:
		c.warn(n, "its tokens are refused, because a part of it cannot be converted")
	default:
		jwt.Providers = append(jwt.Providers, provider)
		for _, claim := range claims {
			jwt.ForwardClaims = lists.AppendNew(jwt.ForwardClaims, claim)
		}
		return true
	}
	return false
}

// denyUnauthenticated returns policies that close the pods whose sidecars verify tokens in Istio. Their programs may
// trust a token, or a header with its claims, that nobody would verify.
func (c *conversion) denyUnauthenticated(all []*requestAuthentication) (policies []*authorization) {
	for _, r := range all {
		if !c.selectsOnlyGateways(r.scope) {
			c.warn(r.source.root, "its pods refuse every request, because only a gateway verifies tokens; "+
				"select the gateway instead and allow only it to call them, or verify the token in the program and remove this object")
			policies = append(policies, &authorization{scope: r.scope, denies: true, alternatives: []alternative{{node: r.source.root}}})
		}
	}
	return policies
}

var claimKey = regexp.MustCompile(`^when request\.auth\.claims((?:\[[^\[\]]+\])+)$`)

// claimRules converts a constraint on a token. It returns false if that is not possible.
func claimRules(con constraint, providers []edgepolicy.Provider) (rules []edgepolicy.ClaimRule, ok bool) {
	hasWildcard := slices.ContainsFunc(con.values, func(value string) bool { return strings.Contains(value, "*") })
	name := map[string]string{"when request.auth.audiences": "aud", "when request.auth.presenter": "azp"}[con.key]
	if found := claimKey.FindStringSubmatch(con.key); found != nil {
		parts := strings.Split(strings.Trim(found[1], "[]"), "][")
		name = strings.Join(parts, ".")
		// A dot separates the parts of a name, unless the name has a slash.
		if strings.Contains(name, "/") && len(parts) > 1 || !strings.Contains(name, "/") && strings.Count(name, ".") != len(parts)-1 {
			return nil, false
		}
	}
	switch {
	case con.negated:
		return nil, false
	case name == "scope" && len(con.values) > 1 || name == "permission": // Istio splits them at spaces
		return nil, false
	case name != "":
		return []edgepolicy.ClaimRule{{Name: edgepolicy.Claim(name), Values: con.values}}, !hasWildcard
	case con.key != "requestPrincipals":
		return nil, false
	case slices.Contains(con.values, anything):
		return nil, true
	}
	var issuers, subjects []string
	for _, value := range con.values {
		i := slices.IndexFunc(providers, func(p edgepolicy.Provider) bool { return strings.HasPrefix(value, p.Issuer+"/") })
		if i < 0 {
			return nil, false
		}
		issuers = lists.AppendNew(issuers, providers[i].Issuer)
		subjects = lists.AppendNew(subjects, value[len(providers[i].Issuer)+1:])
	}
	rules = []edgepolicy.ClaimRule{{Name: "iss", Values: issuers}}
	if slices.Equal(subjects, []string{anything}) {
		return rules, true
	}
	return append(rules, edgepolicy.ClaimRule{Name: "sub", Values: subjects}), !hasWildcard && (len(issuers) == 1 || len(subjects) == 1)
}
