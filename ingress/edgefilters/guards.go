package edgefilters

import (
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/ir"
)

// nameGuards records on a route which policies can refuse its requests, so that "federator tap" can name them.
// Envoy does not say which of its two RBAC filters has refused a request.
func nameGuards(e *edgepolicy.Effective, route *routev3.Route) {
	var demandingClaims []*edgepolicy.Resolved
	for _, b := range e.Claims {
		if claimRules([]edgepolicy.Bound{b}) != nil {
			demandingClaims = append(demandingClaims, b.Policy)
		}
	}
	limiting := lists.Map(e.Limits, func(b edgepolicy.Bound) *edgepolicy.Resolved { return b.Policy })
	// The script checks API keys, and the form of a token.
	byScript := sections("apiKeys", e.Keys)
	if len(byScript) == 0 {
		byScript = sections("jwt", e.Tokens)
	}
	checks := lists.Map(e.Enforced(), (*edgepolicy.Resolved).CheckName)
	var processors, refusingStreams []string
	if p := e.Processor; p != nil {
		processors = []string{p.ProcessorName()}
		if p.Spec.ExternalProcessor.Buffers() {
			refusingStreams = processors
		}
	}
	guards := map[string]string{}
	for key, names := range map[string][]string{
		ir.TokenGuard:     sections("jwt", e.Tokens),
		ir.KeyGuard:       byScript,
		ir.RuleGuard:      slices.Concat(sections("clientAddresses", e.Addresses), sections("jwt", demandingClaims), refusingStreams),
		ir.ProcessorGuard: processors,
		ir.CheckGuard:     checks,
		ir.LimitGuard:     sections("rateLimits", limiting),
	} {
		if len(names) > 0 {
			guards[key] = strings.Join(names, " or ")
		}
	}
	if len(guards) == 0 {
		return
	}
	if route.GetMetadata().GetFilterMetadata() == nil {
		route.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{}}
	}
	route.Metadata.FilterMetadata[ir.GuardsMetadataKey] = ir.StringStruct(guards)
}

func sections(section string, policies []*edgepolicy.Resolved) []string {
	return lists.Map(policies, func(p *edgepolicy.Resolved) string { return section + " of " + p.Origin.String() })
}
