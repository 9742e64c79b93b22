package transparency

import (
	"time"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/network/wan"
)

// Condition is a circumstance under which a path must still be transparent. The zero value is a fast, idle link.
type Condition struct {
	Name string
	// Link is that between the client and the server, or between their gateways.
	Link wan.Link
	// Caller and Server are the limits of the two sidecars.
	Caller, Server cgroup.Limits
	// LongPauses is [Path.LongPauses].
	LongPauses bool
}

// GuaranteedMemory is the default memory limit of the sidecar of a pod whose QoS class is Guaranteed.
const GuaranteedMemory = 256 << 20

// SlowConditions returns the conditions that take too long to run without FULL=1.
func SlowConditions() []Condition {
	memory := cgroup.Limits{Memory: GuaranteedMemory}
	return []Condition{
		{Name: "a round trip of 400 ms", Link: wan.RTT(400 * time.Millisecond)},
		{Name: "5 percent loss", Link: wan.Link{Delay: time.Millisecond, Loss: 0.05}},
		{Name: "a caller with 50 millicores", Caller: cgroup.Limits{MilliCPU: 50}},
		{Name: "a server with 50 millicores", Server: cgroup.Limits{MilliCPU: 50}},
		{Name: "the default memory limit", Caller: memory, Server: memory},
		{Name: "long pauses", LongPauses: true},
	}
}
