package edgefilters

import (
	"maps"
	"slices"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// While a gateway switches from one version of its routes and credentials to another, its filters have both. The names
// in one of them end with a label.

// CredentialFilters names the [Extensions] to whose content routes refer by name.
func CredentialFilters() []string { return []string{jwtFilter, IdentityFilter, listsFilter} }

func labeled(name, label string) string { return name + "@" + label }

// AddLabeled returns the configuration of one of the [CredentialFilters], with the content of another version under a label.
func AddLabeled(config, other *anypb.Any, label string) *anypb.Any {
	merged, _ := config.UnmarshalNew() // both were encoded by this package
	added, _ := other.UnmarshalNew()
	switch merged := merged.(type) {
	case *jwtv3.JwtAuthentication:
		addRequirements(merged, added.(*jwtv3.JwtAuthentication), label)
	case *rbacfilterv3.RBAC:
		addLists(merged, added.(*rbacfilterv3.RBAC), label)
	case *luav3.Lua:
		for name, script := range added.(*luav3.Lua).GetSourceCodes() {
			merged.SourceCodes[labeled(name, label)] = script
		}
	}
	return translate.Pack(merged)
}

func addRequirements(to, from *jwtv3.JwtAuthentication, label string) {
	if to.Providers == nil {
		to.Providers = map[string]*jwtv3.JwtProvider{}
	}
	if to.RequirementMap == nil {
		to.RequirementMap = map[string]*jwtv3.JwtRequirement{}
	}
	unrequired := maps.Clone(from.GetProviders())
	var rename func(*jwtv3.JwtRequirement)
	rename = func(r *jwtv3.JwtRequirement) {
		name := r.GetProviderName()
		delete(unrequired, name)
		// A provider that is the same in both versions is shared, so that its keys are not fetched twice.
		if provider := from.GetProviders()[name]; provider != nil && !proto.Equal(provider, to.GetProviders()[name]) {
			to.Providers[labeled(name, label)] = provider
			r.RequiresType = &jwtv3.JwtRequirement_ProviderName{ProviderName: labeled(name, label)}
		}
		for _, part := range r.GetRequiresAll().GetRequirements() {
			rename(part)
		}
		for _, choice := range r.GetRequiresAny().GetRequirements() {
			rename(choice)
		}
	}
	for name, r := range from.GetRequirementMap() {
		rename(r)
		to.RequirementMap[labeled(name, label)] = r
	}
	for name, provider := range unrequired { // which only fetches keys
		if !proto.Equal(provider, to.GetProviders()[name]) {
			to.Providers[labeled(name, label)] = provider
		}
	}
}

// addLists leaves the requests whose [listsHeader] ends with the label to another result of [longLists].
func addLists(to, from *rbacfilterv3.RBAC, label string) {
	var rename func(*xdsmatch.Predicate)
	rename = func(p *xdsmatch.Predicate) {
		if names, ok := p.GetSinglePredicate().GetValueMatch().GetMatchPattern().(*xdsmatcherv3.StringMatcher_Exact); ok {
			names.Exact = labeled(names.Exact, label)
		}
		if negated := p.GetNotMatcher(); negated != nil {
			rename(negated)
		}
		for _, choice := range p.GetOrMatcher().GetPredicate() {
			rename(choice)
		}
	}
	for _, v := range from.GetMatcher().GetMatcherList().GetMatchers() {
		rename(v.GetPredicate())
	}
	list := to.GetMatcher().GetMatcherList()
	list.Matchers = slices.Insert(list.GetMatchers(), 0, &verdict{
		Predicate: headerHas(listsHeader, xdsmatch.Contains(labeled(",", label))),
		OnMatch:   xdsmatch.Nested(from.GetMatcher()),
	})
}

// UseLabeled makes a route refer to the credentials that [AddLabeled] has added.
func UseLabeled(route *routev3.Route, label string) {
	for _, filter := range []string{jwtFilter, IdentityFilter, listNamesFilter} {
		config, _ := route.GetTypedPerFilterConfig()[filter].UnmarshalNew() // nil if the route does not use the filter
		switch config := config.(type) {
		case *jwtv3.PerRouteConfig:
			if name, ok := config.GetRequirementSpecifier().(*jwtv3.PerRouteConfig_RequirementName); ok {
				name.RequirementName = labeled(name.RequirementName, label)
			}
		case *luav3.LuaPerRoute:
			if name, ok := config.GetOverride().(*luav3.LuaPerRoute_Name); ok {
				name.Name = labeled(name.Name, label)
			}
		case *headermutationv3.HeaderMutationPerRoute:
			names := config.GetMutations().GetRequestMutations()[0].GetAppend().GetHeader()
			names.Value = labeled(names.GetValue(), label)
		default:
			continue
		}
		translate.ConfigureFilter(&route.TypedPerFilterConfig, filter, config)
	}
}
