package edgefilters

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	networkrbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	ipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/input_matchers/ip/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// Envoy looks an address up in a trie, so a request costs the same for any length of a list. Short lists are in the
// routes that they protect. Long ones are all in one extension, and a route names those that apply in a header.

// listsHeader has the IDs of the policies with long lists, each between commas.
const listsHeader = ownPrefix + "lists"

// inNetworks matches the addresses of some valid entries of a list.
func inNetworks(address proto.Message, networks []string) *xdsmatch.Predicate {
	return xdsmatch.Custom("input", address, "set", &ipv3.Ip{StatPrefix: addressFilter, CidrRanges: cidrRanges(networks)})
}

// cidrRanges leaves out a repeated network, for which Envoy would reject a listener.
func cidrRanges(networks []string) (ranges []*corev3.CidrRange) {
	seen := map[netip.Prefix]bool{}
	for _, written := range networks {
		if network, _ := edgepolicy.ParseNetwork(written); !seen[network] {
			seen[network] = true
			ranges = append(ranges, envoy.CIDRRange(network))
		}
	}
	return ranges
}

// refusedBy matches the addresses that a policy refuses.
func refusedBy(p *edgepolicy.Resolved, address proto.Message) *xdsmatch.Predicate {
	var reasons []*xdsmatch.Predicate
	if allowed := p.Spec.ClientAddresses.Allow; len(allowed) > 0 {
		reasons = append(reasons, xdsmatch.Not(inNetworks(address, allowed)))
	}
	if denied := p.Spec.ClientAddresses.Deny; len(denied) > 0 {
		reasons = append(reasons, inNetworks(address, denied))
	}
	return xdsmatch.Either(reasons...)
}

// shortLists applies the short lists of a rule. If anything depends on the client's address, it must be known.
func shortLists(e *edgepolicy.Effective) *rbacfilterv3.RBACPerRoute {
	countsByAddress := func(b edgepolicy.Bound) bool {
		return slices.ContainsFunc(b.Policy.Spec.RateLimits, func(l edgepolicy.RateLimit) bool { return l.Per == edgepolicy.PerClientAddress })
	}
	if len(e.Addresses) == 0 && !slices.ContainsFunc(e.Limits, countsByAddress) {
		return nil
	}
	verdicts := []*verdict{deny(unknownClient, headerHas(clientHeader, xdsmatch.Exact(unnamed)))}
	for _, p := range e.Addresses {
		if !p.Spec.ClientAddresses.IsLong() {
			verdicts = append(verdicts, deny(p.ID(), refusedBy(p, &inputsv3.SourceIPInput{})))
		}
	}
	return &rbacfilterv3.RBACPerRoute{Rbac: &rbacfilterv3.RBAC{Matcher: allowUnless(verdicts...)}}
}

// namesOfLongLists returns the value of [listsHeader] for some policies, which is empty if none has a long list.
func namesOfLongLists(policies []*edgepolicy.Resolved) (names string) {
	for _, p := range policies {
		if p.Spec.ClientAddresses.IsLong() {
			names += "," + p.ID() + ","
		}
	}
	return names
}

func nameLongLists(names string) *headermutationv3.HeaderMutationPerRoute {
	return &headermutationv3.HeaderMutationPerRoute{
		Mutations: &headermutationv3.Mutations{RequestMutations: []*mutationv3.HeaderMutation{SetHeader(listsHeader, names)}},
	}
}

// longLists has all long lists of a Gateway. It refuses a request whose route names one that it does not have.
func longLists(g *ingress.Gateway) *rbacfilterv3.RBAC {
	combinations := map[string]bool{}
	policies := map[*edgepolicy.Resolved]bool{}
	for e := range g.EdgePolicies {
		for _, p := range e.Addresses {
			if p.Spec.ClientAddresses.IsLong() {
				policies[p] = true
				combinations[namesOfLongLists(e.Addresses)] = true
			}
		}
	}
	unknown := headerHas(listsHeader, xdsmatch.Contains(","))
	verdicts := []*verdict{allow(xdsmatch.Not(unknown))}
	var known []*xdsmatch.Predicate
	for _, names := range slices.Sorted(maps.Keys(combinations)) {
		known = append(known, headerHas(listsHeader, xdsmatch.Exact(names)))
	}
	if len(known) > 0 {
		unknown = xdsmatch.Not(xdsmatch.Either(known...))
	}
	verdicts = append(verdicts, deny("unknown-list", unknown))
	for _, p := range slices.SortedFunc(maps.Keys(policies), func(a, b *edgepolicy.Resolved) int { return strings.Compare(a.ID(), b.ID()) }) {
		applies := headerHas(listsHeader, xdsmatch.Contains(","+p.ID()+","))
		verdicts = append(verdicts, deny(p.ID(), xdsmatch.Both(applies, refusedBy(p, &inputsv3.SourceIPInput{}))))
	}
	return &rbacfilterv3.RBAC{Matcher: allowUnless(verdicts...)}
}

// connectionRules applies the lists of a Gateway to its TLSRoutes and TCPRoutes.
func connectionRules(g edgepolicy.Gateway) *networkrbacv3.RBAC {
	config := &networkrbacv3.RBAC{StatPrefix: connectionFilter}
	if g.Default != nil && g.Default.Failure != "" {
		config.Matcher = xdsmatch.Always(deny("invalid-policy", nil).GetOnMatch())
	}
	if g.Default == nil || len(g.Default.Addresses) == 0 {
		return config
	}
	var address proto.Message = &inputsv3.SourceIPInput{}
	var verdicts []*verdict
	if g.ProxyProtocol {
		address = &inputsv3.FilterStateInput{Key: clientState}
		named := xdsmatch.Either(valueHas(address, xdsmatch.Contains(".")), valueHas(address, xdsmatch.Contains(":")))
		verdicts = append(verdicts, deny(unknownClient, xdsmatch.Not(named)))
	}
	for _, p := range g.Default.Addresses {
		verdicts = append(verdicts, deny(p.ID(), refusedBy(p, address)))
	}
	config.Matcher = allowUnless(verdicts...)
	return config
}
