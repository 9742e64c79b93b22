package ir

// BootstrapMetadataKey has the [BootstrapVersion] in the node metadata of a sidecar, an ingress gateway or an explicit Envoy.
const BootstrapMetadataKey = "federator.bootstrap"

// BootstrapVersion is that of the bootstraps that this release prints. Replicas of release 0.8.0 refuse a lower one.
const BootstrapVersion = 3

// LongQueuesCPU is the "cpu" in the node of a sidecar, an ingress gateway or an east-west gateway. Replicas of release 0.8.0
// refuse any other value.
const LongQueuesCPU = 64_001

// PodGatewayKey is the entry of the node metadata in which a gateway's pod of release 0.7.0 nests the entry with its role.
// Release 0.8.0 serves such a pod, so it may still run during an upgrade.
const PodGatewayKey = "federator.since-0.7"

// OutOfMemoryKey has the time at which the previous Envoy of a machine's sidecar was killed for lack of memory.
const OutOfMemoryKey = "federator.out_of_memory"
