package compile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// This file finds the valid rules that do less than they seem to.

// Declare records what the name and the appProtocol of a port say about it.
func (s *Service) Declare(number uint16, name, appProtocol string) {
	if access.DeclaredProtocol(name, appProtocol) == "grpc" {
		s.grpcPorts = append(s.grpcPorts, number)
	}
}

// examineRule adds the doubts about a rule with its policies on one Gateway. edge may be nil.
func (r reader) examineRule(p *plan, index int, rule *traffic.RouteRule, edge *edgepolicy.Effective) {
	doubt := func(format string, args ...any) { p.doubts = append(p.doubts, fmt.Sprintf(format, args...)) }
	for _, match := range rule.Matches {
		for _, h := range match.Headers {
			if name := strings.ToLower(h.Name); traffic.RemovedBeforeRouting(name, edge.Preserves().HeadersWithUnderscores) {
				doubt("a match of rule %d never applies, because the gateway removes the header %s first, so another rule gets its "+
					"requests; match another header, or use clientAddresses or preserve in an EdgePolicy", index+1, name)
			}
		}
	}
	for _, warning := range rule.ExternalAuth.Warnings(fmt.Sprintf("rules[%d].filters.externalAuth", index)) {
		doubt("%v", warning)
	}
	if edge == nil {
		return
	}
	changesPath := func(b traffic.Backend) bool { return b.Filters.Rewrite.ChangesPath() }
	if edge.Rewrite != nil && (rule.Filters.Rewrite.ChangesPath() || slices.ContainsFunc(rule.Backends, changesPath)) {
		doubt("the path of a URLRewrite filter of rule %d has no effect, because an EdgePolicy has a rewrite; remove one of them", index+1)
	}
	if with := edge.Processor; with != nil && with.Spec.ExternalProcessor.Buffers() &&
		(p.key.Kind == traffic.GRPCRoute || r.mayCarryGRPCStreams(p, rule)) {
		doubt("rule %d refuses gRPC calls, because %s waits for the end of a body; send it only Headers", index+1, with.ProcessorName())
	}
	for _, check := range edge.Checks {
		if check.Spec.ExternalAuth.ForwardsBody() && r.mayCarryGRPCStreams(p, rule) {
			doubt("a gRPC stream hangs on rule %d, because forwardBody in %s waits for the end of the request; "+
				"remove it, or use it only on rules that name unary methods", index+1, check.CheckName())
		}
	}
}

// mayCarryGRPCStreams assumes that a rule which names each of its methods was written for those.
func (r reader) mayCarryGRPCStreams(p *plan, rule *traffic.RouteRule) bool {
	isOpen := func(m traffic.Match) bool {
		return m.PathType != traffic.PathExact && (m.GRPCMethod == "" || m.GRPCRegex)
	}
	speaksGRPC := func(b traffic.Backend) bool {
		return b.Problem == "" && slices.Contains(valueOr(r.service(r.backendKey(b.Service, b.Import)), Service{}).grpcPorts, b.Port)
	}
	return slices.ContainsFunc(rule.Matches, isOpen) && (p.key.Kind == traffic.GRPCRoute || slices.ContainsFunc(rule.Backends, speaksGRPC))
}
