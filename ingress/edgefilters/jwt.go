package edgefilters

import (
	"slices"
	"strconv"
	"strings"

	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate"
)

// jwtMetadata has the payload of each valid token, under the ID of the policy that accepted it.
const jwtMetadata = "envoy.filters.http.jwt_authn"

func scopeClaims() []string { return []string{"scope", "scp"} }

// requirementName depends only on the names of the policies, and on whether a rule requires an optional token. So a change of
// their content needs no change of routes. Envoy answers 403 on a route whose requirement it does not know.
func requirementName(e *edgepolicy.Effective) string {
	ids := make([]string, len(e.Tokens))
	for i, p := range e.Tokens {
		ids[i] = p.ID()
		if p.Spec.JWT.IsOptional() && !e.IsOptional(p) {
			ids[i] += "!"
		}
	}
	return strings.Join(ids, "+")
}

func jwtRequirement(e *edgepolicy.Effective) *jwtv3.PerRouteConfig {
	if len(e.Tokens) == 0 {
		return nil
	}
	return &jwtv3.PerRouteConfig{RequirementSpecifier: &jwtv3.PerRouteConfig_RequirementName{RequirementName: requirementName(e)}}
}

func jwtAuthentication(combinations map[string]*edgepolicy.Effective) *jwtv3.JwtAuthentication {
	config := &jwtv3.JwtAuthentication{Providers: map[string]*jwtv3.JwtProvider{}, RequirementMap: map[string]*jwtv3.JwtRequirement{}}
	for name, e := range combinations {
		var all []*jwtv3.JwtRequirement
		for _, p := range e.Tokens {
			all = append(all, addProviders(config, p, e.IsOptional(p)))
		}
		config.RequirementMap[name] = all[0]
		if len(all) > 1 {
			config.RequirementMap[name] = &jwtv3.JwtRequirement{
				RequiresType: &jwtv3.JwtRequirement_RequiresAll{RequiresAll: &jwtv3.JwtRequirementAndList{Requirements: all}},
			}
		}
	}
	return config
}

// addProviders adds the providers of a policy, and returns the requirement of a token from any of them.
func addProviders(config *jwtv3.JwtAuthentication, p *edgepolicy.Resolved, isOptional bool) *jwtv3.JwtRequirement {
	var choices []*jwtv3.JwtRequirement
	for i, provider := range p.Spec.JWT.Providers {
		name := providerName(p, i)
		if config.Providers[name] == nil {
			config.Providers[name] = jwtProvider(p, i)
			if provider.JWKS.URL != "" {
				addRefresher(config, provider.JWKS)
			}
		}
		choices = append(choices, &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_ProviderName{ProviderName: name}})
	}
	if isOptional {
		choices = append(choices, &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_AllowMissing{AllowMissing: &emptypb.Empty{}}})
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return &jwtv3.JwtRequirement{
		RequiresType: &jwtv3.JwtRequirement_RequiresAny{RequiresAny: &jwtv3.JwtRequirementOrList{Requirements: choices}},
	}
}

func providerName(p *edgepolicy.Resolved, index int) string {
	return p.ID() + "#" + strconv.Itoa(index)
}

func jwtProvider(policy *edgepolicy.Resolved, index int) *jwtv3.JwtProvider {
	p := policy.Spec.JWT.Providers[index]
	out := &jwtv3.JwtProvider{
		Issuer:            p.Issuer,
		Audiences:         p.Audiences,
		RequireExpiration: p.RequiresExpiration(),
		Forward:           true,
		// By default Envoy would also take a token from the query, which ends up in logs.
		FromHeaders:                []*jwtv3.JwtHeader{{Name: p.HeaderName()}},
		PayloadInMetadata:          policy.ID(),
		NormalizePayloadInMetadata: &jwtv3.JwtProvider_NormalizePayload{SpaceDelimitedClaims: scopeClaims()},
	}
	if name := p.HeaderName(); name == "authorization" {
		// Envoy looks for a prefix anywhere in the value, and minds its case. These two end every spelling of "Bearer ".
		// The script then refuses a value that is more than that scheme and one token.
		out.FromHeaders = []*jwtv3.JwtHeader{{Name: name, ValuePrefix: "r "}, {Name: name, ValuePrefix: "R "}}
	}
	if p.Cookie != "" {
		out.FromCookies = []string{p.Cookie}
	}
	if !readSamePlaces(policy.Spec.JWT.Providers) {
		out.HeaderInMetadata = providerName(policy, index) // which tells the script whose places Envoy has checked
	}
	if p.JWKS.URL == "" {
		out.JwksSourceSpecifier = &jwtv3.JwtProvider_LocalJwks{LocalJwks: translate.InlineText(policy.KeySets[index])}
	} else {
		out.JwksSourceSpecifier = fromKeyStore("read", p.JWKS)
	}
	return out
}

func readSamePlaces(providers []edgepolicy.Provider) bool {
	first := providers[0]
	differs := func(p edgepolicy.Provider) bool {
		return p.HeaderName() != first.HeaderName() || p.Cookie != first.Cookie
	}
	return !slices.ContainsFunc(providers, differs)
}

// tokenPlan returns a policy's entry in the list tokens of identity.lua.
func tokenPlan(policy *edgepolicy.Resolved, isOptional bool) fields {
	providers := policy.Spec.JWT.Providers
	if readSamePlaces(providers) {
		providers = providers[:1]
	}
	var places []any
	for i, p := range providers {
		place := fields{"provider": providerName(policy, i), "header": p.HeaderName()}
		if p.Cookie != "" {
			place["cookie"] = p.Cookie
		}
		places = append(places, place)
	}
	plan := fields{"policy": policy.ID(), "places": places}
	if isOptional {
		plan["optional"] = true
	}
	return plan
}
