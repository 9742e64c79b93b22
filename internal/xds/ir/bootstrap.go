package ir

import corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

// BootstrapMetadataKey has the version of an Envoy's bootstrap in the metadata of its node.
const BootstrapMetadataKey = "federator.bootstrap"

// OutOfMemoryKey has the time at which the previous Envoy of a machine's sidecar was killed for lack of memory.
const OutOfMemoryKey = "federator.out_of_memory"

// The versions of bootstraps, by what they were the first to send. Earlier ones have version 0.
const (
	SignalsBootstrap    = 1
	SaturationBootstrap = 2
	// CallerFaultsBootstrap sends nothing new. It marks the Envoys that can get other filter chains without losing connections.
	CallerFaultsBootstrap = 3
	// BootstrapVersion is the one that this release prints.
	BootstrapVersion = CallerFaultsBootstrap
)

// BootstrapVersionOf returns the version of the bootstrap of a sidecar, an ingress gateway or an explicit Envoy.
func BootstrapVersionOf(node *corev3.Node) int {
	fields := node.GetMetadata().GetFields()
	if !fields[SignalsMetadataKey].GetBoolValue() {
		return 0
	}
	if version := fields[BootstrapMetadataKey].GetNumberValue(); version > SignalsBootstrap {
		return int(min(version, 1000))
	}
	return SignalsBootstrap
}
