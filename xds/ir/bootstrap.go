package ir

import corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

// BootstrapMetadataKey has the version of an Envoy's bootstrap in the metadata of its node.
const BootstrapMetadataKey = "federator.bootstrap"

// OutOfMemoryKey has the time at which the previous Envoy of a machine's sidecar was killed for lack of memory.
const OutOfMemoryKey = "federator.out_of_memory"

// SinceQueueLimits holds those entries of a node's metadata that replicas of release 0.5.0 must not find.
//
// Kubernetes replaces gateways and replicas at the same time. An old replica would give a new gateway listeners without limits on
// their queues. The next replica would replace those listeners, which closes all tunnels. So the pod of a gateway hides its role
// here, and old replicas refuse it. The old pod keeps running until the new one is ready.
const SinceQueueLimits = "federator.since-0.6"

// SinceLongQueues is the same for replicas of release 0.6.0, which would give a gateway short queues.
const SinceLongQueues = "federator.since-0.7"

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
