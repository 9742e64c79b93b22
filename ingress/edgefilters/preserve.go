package edgefilters

import (
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file has the section preserve. The listener lets more spellings in, and the route tables keep them from getting
// around a policy.
//
// When the section is removed, the connections of the old listener live on for a while, with the new tables. So such a
// listener has filters that stop these spellings, unless the request's table says that it expects them.

const slashesFilter, underscoresFilter = "edge_slashes", "edge_underscores"

// preserve changes a manager that has its filters and the strict defaults.
func preserve(p edgepolicy.Preserve, m *hcmv3.HttpConnectionManager) {
	if p.EscapedSlashes {
		m.PathWithEscapedSlashesAction = hcmv3.HttpConnectionManager_KEEP_UNCHANGED
	}
	if p.RepeatedSlashes {
		m.MergeSlashes = false
	}
	var filters []*hcmv3.HttpFilter
	if p.Slashes() {
		unusual := xdsmatch.Regex(`[^?]*(?://|` + ingress.EscapedSlash + `)\C*`)
		refusal := allowUnless(deny(slashesFilter, headerHas(ingress.TargetHeader, unusual)))
		filters = append(filters, translate.HTTPFilter(slashesFilter, &rbacfilterv3.RBAC{Matcher: refusal}))
	}
	if p.HeadersWithUnderscores {
		m.CommonHttpProtocolOptions.HeadersWithUnderscoresAction = corev3.HttpProtocolOptions_ALLOW
		filters = append(filters, translate.HTTPFilter(underscoresFilter, &matchingv3.ExtensionWithMatcher{
			ExtensionConfig: translate.Extension(underscoresFilter, &compositev3.Composite{}),
			XdsMatcher:      inSlot(underscoresFilter, changeRequest(removalByRegex(`.*_.*`))).GetXdsMatcher(),
		}))
	}
	first := slices.IndexFunc(m.GetHttpFilters(), func(f *hcmv3.HttpFilter) bool { return f.GetName() == headersFilter })
	m.HttpFilters = slices.Concat(m.GetHttpFilters()[:first], filters, m.GetHttpFilters()[first:])
}

// Table turns off the filters of [preserve] for the spellings that a route table expects.
func Table(g *ingress.Gateway, table *routev3.RouteConfiguration) {
	if g.Edge.Preserve.Slashes() {
		translate.ConfigureFilter(&table.TypedPerFilterConfig, slashesFilter, &rbacfilterv3.RBACPerRoute{})
	}
	if g.Edge.Preserve.HeadersWithUnderscores {
		translate.ConfigureFilter(&table.TypedPerFilterConfig, underscoresFilter, inSlot(underscoresFilter))
	}
}

// withoutAliases removes the headers that a backend may read as one that a rule examines, sets or removes.
func withoutAliases(r *ingress.Rule) *matchingv3.ExtensionWithMatcherPerRoute {
	if !r.Edge.Preserve.HeadersWithUnderscores {
		return nil
	}
	names := r.Edge.Headers()
	for _, h := range r.Match.Headers {
		names = append(names, h.Name)
	}
	changes := []*traffic.HeaderChanges{r.Filters.RequestHeaders}
	for _, b := range r.Backends {
		changes = append(changes, b.Filters.RequestHeaders)
	}
	for _, c := range changes {
		if c != nil {
			names = append(names, c.Remove...)
			for _, h := range c.Set {
				names = append(names, h.Name)
			}
		}
	}
	removals := aliasRemovals(names)
	if len(removals) == 0 {
		return nil
	}
	return inSlot(underscoresFilter, changeRequest(removals...))
}

// aliasRemovals removes the spellings of some headers that have an underscore for a hyphen. CGI and the frameworks that
// follow it do not tell the two apart. A star at the end of a name stands for any text.
func aliasRemovals(names []string) (removals []*mutationv3.HeaderMutation) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if pattern := aliasPattern(name); pattern != "" {
			removals = append(removals, removalByRegex(pattern))
		}
	}
	return removals
}

// aliasPattern returns "" for a name without a hyphen.
func aliasPattern(name string) string {
	// A name has no other characters that are special in a regular expression.
	quote := strings.NewReplacer("-", "[-_]", "*", ".*", ".", `\.`, "+", `\+`, "^", `\^`, "$", `\$`, "|", `\|`).Replace
	start, rest, hasHyphen := strings.Cut(name, "-")
	if !hasHyphen {
		return ""
	}
	// Beyond a few hyphens the expression would grow too fast, and any name with that start and an underscore is removed.
	if strings.Count(rest, "-") > maxAliasHyphens {
		return quote(start) + `(?:_.*|-.*_.*)`
	}
	pattern := "_" + quote(rest)
	if later := aliasPattern(rest); later != "" {
		pattern += "|-" + later
	}
	return quote(start) + "(?:" + pattern + ")"
}

const maxAliasHyphens = 8

func removalByRegex(pattern string) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_RemoveOnMatch_{
		RemoveOnMatch: &mutationv3.HeaderMutation_RemoveOnMatch{KeyMatcher: translate.MatchingRegex(pattern)},
	}}
}
