package envoy

import (
	"cmp"
	"reflect"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
)

// Envoy can change headers for each of a route's weighted clusters, but it rewrites paths, redirects and mirrors only
// for a whole route. A rule whose backends differ in these filters therefore becomes one route for each branch.
//
// Envoy draws one random number for each request, and compares it with every fraction that the request meets: those of
// the matches, and then those of the mirrors. Each route takes the numbers below its fraction that no earlier route has
// taken. The fraction of a mirror must lie in that same range.

// million is the denominator of fractions.
const million = 1_000_000

// routesOfRule translates a rule of a service with the given host names.
func routesOfRule(r *ir.Rule, names hostNames) (routes []*routev3.Route) {
	if !slices.ContainsFunc(r.Branches, func(b ir.Branch) bool { return !reflect.DeepEqual(b.Filters, r.Branches[0].Filters) }) {
		return names.routes(narrowedTo(r, r.Branches))
	}
	var total, sum, from uint64
	for _, b := range r.Branches {
		total += uint64(b.Weight)
	}
	for i, b := range r.Branches {
		sum += uint64(b.Weight)
		later := uint64(len(r.Branches) - 1 - i)
		to := min(max(sum*million/total, from+1), million-later) // every branch gets some requests
		part := narrowedTo(r, r.Branches[i:i+1])
		for j := range part.Mirrors {
			copied := ((to-from)*uint64(part.Mirrors[j].PerMillion) + million - 1) / million
			part.Mirrors[j].PerMillion = uint32(from + copied)
		}
		for _, route := range names.routes(part) {
			if later > 0 {
				route.Match.RuntimeFraction = fraction(uint32(to))
			}
			routes = append(routes, route)
		}
		from = to
	}
	return routes
}

// routes translates a rule whose branches have no filters of their own.
func (names hostNames) routes(r *ir.Rule) []*routev3.Route {
	if names.scheme != "" {
		return ingressRoutesByPort(r, names.scheme)
	}
	return withGRPCMirrors(envoyRoutesByHost(r, names))
}

// narrowedTo returns a copy of the rule with only some branches. Their filters, which must be equal, become its own.
func narrowedTo(r *ir.Rule, branches []ir.Branch) *ir.Rule {
	part, own := *r, branches[0].Filters
	part.Branches, part.Mirrors = branches, slices.Concat(r.Mirrors, own.Mirrors)
	part.Redirect, part.Rewrite = cmp.Or(own.Redirect, r.Redirect), combineRewrites(r.Rewrite, own.Rewrite)
	if own.Policy != nil {
		part.Policy = *own.Policy
	}
	return &part
}

// combineRewrites returns the host name and the path of a backend's rewrite, or else those of its rule's.
func combineRewrites(ofRule, ofBackend *traffic.Rewrite) *traffic.Rewrite {
	if ofRule == nil || ofBackend == nil {
		return cmp.Or(ofRule, ofBackend)
	}
	combined := *ofBackend
	if !combined.ChangesPath() {
		combined = *ofRule
	}
	combined.Hostname = cmp.Or(ofBackend.Hostname, ofRule.Hostname)
	return &combined
}

func fraction(perMillion uint32) *corev3.RuntimeFractionalPercent {
	return &corev3.RuntimeFractionalPercent{DefaultValue: &typev3.FractionalPercent{Numerator: perMillion, Denominator: typev3.FractionalPercent_MILLION}}
}
