package kindindex

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// This file has the field gates. They are not beside their declarations, because the state machine calls them.

// The Raft protocols that came with fields.
const (
	pathParsingProtocol  = 11
	objectiveProtocol    = 16
	fixedOrderProtocol   = 16
	tokenOptionsProtocol = 16
	gatewayLogProtocol   = 16
	responsesProtocol    = 17
	externalAuthProtocol = 17
	loginProtocol        = 19
	// FailoverProtocol came with shared failover, capacity, delayed failback and evacuations of less than a region.
	FailoverProtocol = 19
)

// maxEarlierNetworks is the longest list of addresses that releases before tokenOptionsProtocol accept.
const maxEarlierNetworks = 256

func requiredIf(isSet bool, protocol int) int {
	if isSet {
		return protocol
	}
	return 0
}

// hasField reports whether a stored spec has a field with one of these names, at any depth. Stored JSON is compact, and
// the quotes within its strings are escaped.
func hasField(spec []byte, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(spec, []byte(`"`+name+`":`)) })
}

// PathParsing is the gate of that field of access policies.
func PathParsing(_ string, spec []byte) int {
	return requiredIf(access.UsesPathParsing(spec), pathParsingProtocol)
}

// GatewayReferences is the gate of routes and grants that name Gateways or their objects.
func GatewayReferences(storedAs string, spec []byte) int {
	if traffic.UsesEdgeExtensions(spec) {
		return externalAuthProtocol
	}
	return requiredIf(traffic.ConcernsGateways(storedAs, spec), traffic.IngressProtocol)
}

// TrafficOptions is the gate of the later fields of traffic policies.
func TrafficOptions(_ string, spec []byte) int {
	if hasField(spec, "fixedResponse", "maxRequestsPerConnection", "responseHeaders") {
		return responsesProtocol
	}
	if traffic.UsesObjective(spec) {
		return objectiveProtocol
	}
	return requiredIf(traffic.UsesRateLimitScope(spec), traffic.IngressProtocol)
}

// ResolutionOptions is the gate of the later fields of resolution policies, also of those from a cluster. An older replica
// would apply the rest of the policy. It would send clients to a standby region, or to one that others count on having room.
func ResolutionOptions(storedAs string, spec []byte) int {
	// The search spares most policies the decoding. A region may have such a name too.
	if !hasField(spec, "fixedOrder", "regionGroups", "spreadWithin", "capacity", "failback") {
		return 0
	}
	type fields struct {
		FixedOrder                                     bool
		RegionGroups, SpreadWithin, Capacity, Failback any
	}
	var stored struct {
		fields
		FromCluster fields `json:"policy"`
	}
	if json.Unmarshal(spec, &stored) != nil {
		return 0
	}
	for _, f := range []fields{stored.fields, stored.FromCluster} {
		if f.RegionGroups != nil || f.SpreadWithin != nil || f.Capacity != nil || f.Failback != nil {
			return FailoverProtocol
		}
	}
	// Released replicas store a cluster's fixedOrder under any protocol, and must be able to replay that.
	return requiredIf(storedAs == "policy" && stored.FixedOrder, fixedOrderProtocol)
}

// CallBudget is the gate of that field of drill schedules. An older coordinator would start the drills without it.
func CallBudget(_ string, spec []byte) int {
	return requiredIf(hasField(spec, "calls"), FailoverProtocol)
}

// GatewayTargets is the gate of telemetry policies for Gateways, and of those with B3. An older replica would reject the policy.
func GatewayTargets(_ string, spec []byte) int {
	if hasField(spec, "b3") {
		return responsesProtocol
	}
	var stored struct {
		traffic.Telemetry
		FromCluster traffic.Telemetry `json:"spec"`
	}
	// The search spares most policies the decoding, because the leader asks for every object.
	decoded := bytes.Contains(spec, []byte(`"Gateway"`)) && json.Unmarshal(spec, &stored) == nil
	return requiredIf(decoded && (stored.TargetsGateways() || stored.FromCluster.TargetsGateways()), gatewayLogProtocol)
}

// TokenOptions is the gate of the later fields of edge policies.
func TokenOptions(_ string, spec []byte) int {
	if bytes.Contains(spec, []byte(`"beforeJWT":true`)) || bytes.Contains(spec, []byte(`"overrideHeaders":[`)) {
		return loginProtocol
	}
	if hasField(spec, "responseHeaders") {
		return responsesProtocol
	}
	if hasEdgeExtensions(spec) {
		return externalAuthProtocol
	}
	return requiredIf(hasTokenOptions(spec), tokenOptionsProtocol)
}

// hasEdgeExtensions reports whether an edge policy has externalAuth or a section that came with it, or an exemption from one.
func hasEdgeExtensions(spec []byte) bool {
	sections := []string{"externalAuth", "grpcWeb", "forwardingHeaders", "preserve", "trustedNetworks"}
	// The search spares most policies the decoding. A consumer or a claim may have such a name too.
	if !slices.ContainsFunc(sections, func(name string) bool { return bytes.Contains(spec, []byte(name)) }) {
		return false
	}
	var policy struct {
		ExternalAuth, GRPCWeb, ForwardingHeaders, Preserve *struct{}

		Exempt       []string
		RoutesMay    struct{ Exempt []string }
		LoadBalancer struct{ TrustedNetworks []string }
	}
	isNew := func(section string) bool { return slices.Contains(sections, section) }
	return json.Unmarshal(spec, &policy) == nil &&
		(cmp.Or(policy.ExternalAuth, policy.GRPCWeb, policy.ForwardingHeaders, policy.Preserve) != nil ||
			len(policy.LoadBalancer.TrustedNetworks) > 0 || slices.ContainsFunc(slices.Concat(policy.Exempt, policy.RoutesMay.Exempt), isNew))
}

// hasTokenOptions reports whether an edge policy has requireExpiration, jwks.maxAge or a long list of addresses.
// An older replica would fail its requests, and could not receive a spec above the usual size.
func hasTokenOptions(spec []byte) bool {
	if len(spec) > usualSpec {
		return true
	}
	var policy struct {
		ClientAddresses struct{ Allow, Deny []string }

		JWT struct {
			Providers []struct {
				RequireExpiration json.RawMessage
				JWKS              struct{ MaxAge json.RawMessage }
			}
		}
	}
	if json.Unmarshal(spec, &policy) != nil {
		return false
	}
	for _, p := range policy.JWT.Providers {
		if p.RequireExpiration != nil || p.JWKS.MaxAge != nil {
			return true
		}
	}
	return max(len(policy.ClientAddresses.Allow), len(policy.ClientAddresses.Deny)) > maxEarlierNetworks
}
