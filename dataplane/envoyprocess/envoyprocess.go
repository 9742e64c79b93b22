// Package envoyprocess has what the code that starts an Envoy needs to know: its command-line flags, and the
// paths that its configuration uses. It does not depend on Envoy's API.
package envoyprocess

import (
	"strconv"
	"time"
)

const (
	// DefaultSVID is the directory of a workload's certificate unless it is told another.
	DefaultSVID = "/run/svid"
	// MetricsPath is the only page of an Envoy's metrics port.
	MetricsPath = "/stats/prometheus"
	// MemoryLimitVariable tells the container that writes a bootstrap the memory limit of Envoy's container, in bytes.
	MemoryLimitVariable = "ENVOY_MEMORY_LIMIT"
	// CPULimitVariable does the same for the CPU limit, in millicores. Without a limit, Kubernetes gives the CPU of the node.
	CPULimitVariable = "ENVOY_CPU_LIMIT"
	// DrainTime is how long the connections of a listener stay open after that listener has changed.
	DrainTime = 5 * time.Second
)

// Flags returns the command-line flags for an explicit Envoy or a sidecar. The drain time cannot be set
// in a bootstrap. Without hot restart, several Envoys can run on one machine.
func Flags() []string {
	return []string{"--disable-hot-restart", "--drain-time-s", strconv.Itoa(int(DrainTime.Seconds()))}
}

// GatewayFlags returns the command-line flags for an east-west gateway. They limit the worker threads,
// because each worker needs two file descriptors for each lane.
func GatewayFlags() []string { return append(Flags(), "--concurrency", "2") }

// IngressFlags returns the command-line flags for an Envoy of an ingress gateway, which drains for longer.
func IngressFlags() []string {
	return []string{"--disable-hot-restart", "--drain-time-s", "60", "--skip-deprecated-logs"}
}

// SecretFile returns the name of the file from which Envoy reads a secret.
func SecretFile(name string) string { return "envoy-" + name + ".json" }
