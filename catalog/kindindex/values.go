package kindindex

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// This file has the gates that a tag on a field cannot express. They are here because the state machine calls them.

// The Raft protocols that came with new values of existing fields.
const (
	longListsProtocol    = 16
	gatewayLogProtocol   = 16
	externalAuthProtocol = 17
	processorProtocol    = 19
	strictZerosProtocol  = 20
	// FailoverProtocol came with shared failover, capacity, delayed failback and evacuations of less than a region.
	FailoverProtocol = 19
)

// maxEarlierNetworks is the longest list of addresses that releases before longListsProtocol accept.
const maxEarlierNetworks = 256

func requiredIf(isSet bool, protocol int) int {
	if isSet {
		return protocol
	}
	return 0
}

// GatewayReferences is the gate of routes and grants that name Gateways or their objects.
func GatewayReferences(storedAs string, spec []byte) int {
	if traffic.UsesEdgeExtensions(spec) {
		return externalAuthProtocol
	}
	return requiredIf(traffic.ConcernsGateways(storedAs, spec), traffic.IngressProtocol)
}

// GatewayTargets is the gate of telemetry policies for Gateways. An older replica would reject the policy.
func GatewayTargets(_ string, spec []byte) int {
	var stored struct {
		traffic.Telemetry
		FromCluster traffic.Telemetry `json:"spec"`
	}
	// The search spares most policies the decoding, because the leader asks for every object.
	decoded := bytes.Contains(spec, []byte(`"Gateway"`)) && json.Unmarshal(spec, &stored) == nil
	return requiredIf(decoded && (stored.TargetsGateways() || stored.FromCluster.TargetsGateways()), gatewayLogProtocol)
}

// EdgeValues is the gate of edge policies with an exemption from a later section, or with a long list of addresses.
// An older replica would fail their requests, and could not receive a spec above the usual size. It would also ignore a zero
// value that makes a wider policy stricter.
func EdgeValues(_ string, spec []byte) int {
	var policy struct {
		Exempt          []string
		RoutesMay       struct{ Exempt []string }
		ClientAddresses struct{ Allow, Deny []string }
		JWT             struct {
			Optional  *bool
			Providers []struct{}
		}
		Upgrades []string
	}
	isLarge := len(spec) > usualSpec
	// The search spares most large policies the decoding.
	has := func(text string) bool { return bytes.Contains(spec, []byte(text)) }
	if isLarge && !has(`"exempt"`) && !has(`"optional"`) && !has(`"upgrades"`) || json.Unmarshal(spec, &policy) != nil {
		return requiredIf(isLarge, longListsProtocol)
	}
	requiresToken := policy.JWT.Optional != nil && !*policy.JWT.Optional && len(policy.JWT.Providers) == 0
	if requiresToken || policy.Upgrades != nil && len(policy.Upgrades) == 0 {
		return strictZerosProtocol
	}
	sections := slices.Concat(policy.Exempt, policy.RoutesMay.Exempt)
	if slices.Contains(sections, "externalProcessor") {
		return processorProtocol
	}
	for _, section := range sections {
		if slices.Contains([]string{"externalAuth", "grpcWeb", "forwardingHeaders", "preserve", "trustedNetworks"}, section) {
			return externalAuthProtocol
		}
	}
	longest := max(len(policy.ClientAddresses.Allow), len(policy.ClientAddresses.Deny))
	return requiredIf(isLarge || longest > maxEarlierNetworks, longListsProtocol)
}
