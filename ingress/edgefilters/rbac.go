package edgefilters

import (
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate"
)

// allowOnly returns the rules that require all conditions, or nil if there is none.
func allowOnly(conditions []*rbacv3.Principal) *rbacv3.RBAC {
	if len(conditions) == 0 {
		return nil
	}
	return &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW, Policies: map[string]*rbacv3.Policy{"edge": {
		Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}},
		Principals:  []*rbacv3.Principal{{Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: conditions}}}},
	}}}
}

func anyOf(conditions []*rbacv3.Principal) *rbacv3.Principal {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_OrIds{OrIds: &rbacv3.Principal_Set{Ids: conditions}}}
}

func requestRules(rules *rbacv3.RBAC) *rbacfilterv3.RBACPerRoute {
	if rules == nil {
		return nil
	}
	return &rbacfilterv3.RBACPerRoute{Rbac: &rbacfilterv3.RBAC{Rules: rules}}
}

func claimRules(policies []edgepolicy.Bound) *rbacv3.RBAC {
	var conditions []*rbacv3.Principal
	for _, b := range policies {
		for _, rule := range b.Policy.Spec.JWT.Claims {
			conditions = append(conditions, anyOf(hasClaim(b.Token, rule.Name, rule.Values...)))
		}
		for _, scope := range b.Policy.Spec.JWT.Scopes {
			var choices []*rbacv3.Principal
			for _, claim := range scopeClaims() {
				choices = append(choices, hasClaim(b.Token, edgepolicy.Claim(claim), scope)...)
			}
			conditions = append(conditions, anyOf(choices))
		}
	}
	return allowOnly(conditions)
}

// hasClaim returns the ways in which the token that a policy has accepted can have one of some values in a claim.
func hasClaim(token *edgepolicy.Resolved, claim edgepolicy.Claim, values ...string) (choices []*rbacv3.Principal) {
	var path []*matcherv3.MetadataMatcher_PathSegment
	for _, key := range append([]string{token.ID()}, claim.Path()...) {
		path = append(path, &matcherv3.MetadataMatcher_PathSegment{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}})
	}
	value := oneOf(values)
	inList := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_ListMatch{
		ListMatch: &matcherv3.ListMatcher{MatchPattern: &matcherv3.ListMatcher_OneOf{OneOf: value}},
	}}
	for _, m := range []*matcherv3.ValueMatcher{value, inList} {
		metadata := &rbacv3.SourcedMetadata{MetadataMatcher: &matcherv3.MetadataMatcher{Filter: jwtMetadata, Path: path, Value: m}}
		choices = append(choices, &rbacv3.Principal{Identifier: &rbacv3.Principal_SourcedMetadata{SourcedMetadata: metadata}})
	}
	return choices
}

func oneOf(values []string) *matcherv3.ValueMatcher {
	var choices []*matcherv3.ValueMatcher
	for _, value := range values {
		choices = append(choices, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: translate.Exactly(value)}})
		if value == "true" || value == "false" {
			choices = append(choices, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: value == "true"}})
		}
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_OrMatch{OrMatch: &matcherv3.OrMatcher{ValueMatchers: choices}}}
}
