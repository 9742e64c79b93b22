package kindindex

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
)

// This file has the gates that a tag on a field cannot express. They are here because the state machine calls them.

// maxEarlierNetworks is the longest list of addresses that releases before raftprotocol.Batches accept.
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
		return raftprotocol.Defaults
	}
	return requiredIf(traffic.ConcernsGateways(storedAs, spec), raftprotocol.Ingress)
}

// GatewayTargets is the gate of telemetry policies for Gateways. An older replica would reject the policy.
func GatewayTargets(_ string, spec []byte) int {
	var stored struct {
		traffic.Telemetry
		FromCluster traffic.Telemetry `json:"spec"`
	}
	// The search spares most policies the decoding, because the leader asks for every object.
	decoded := bytes.Contains(spec, []byte(`"Gateway"`)) && json.Unmarshal(spec, &stored) == nil
	return requiredIf(decoded && (stored.TargetsGateways() || stored.FromCluster.TargetsGateways()), raftprotocol.Batches)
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
		return requiredIf(isLarge, raftprotocol.Batches)
	}
	requiresToken := policy.JWT.Optional != nil && !*policy.JWT.Optional && len(policy.JWT.Providers) == 0
	if requiresToken || policy.Upgrades != nil && len(policy.Upgrades) == 0 {
		return raftprotocol.Handover
	}
	sections := slices.Concat(policy.Exempt, policy.RoutesMay.Exempt)
	if slices.Contains(sections, "externalProcessor") {
		return raftprotocol.Failover
	}
	for _, section := range sections {
		if slices.Contains([]string{"externalAuth", "grpcWeb", "forwardingHeaders", "preserve", "trustedNetworks"}, section) {
			return raftprotocol.Defaults
		}
	}
	longest := max(len(policy.ClientAddresses.Allow), len(policy.ClientAddresses.Deny))
	return requiredIf(isLarge || longest > maxEarlierNetworks, raftprotocol.Batches)
}
