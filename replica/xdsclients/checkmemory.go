package xdsclients

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/federator/federator/federation/feature"
)

// KilledSidecar is a machine's sidecar whose previous Envoy was killed for lack of memory.
type KilledSidecar struct {
	Identity, Node string
	Address        netip.Addr
	At             time.Time
}

// KilledSidecars are those that are connected to one replica.
type KilledSidecars []KilledSidecar

// Examine implements [feature.Snapshot].
func (killed KilledSidecars) Examine(facts *feature.Facts) (out []feature.Problem) {
	workloads := feature.Workloads{Facts: facts}
	for _, sidecar := range killed {
		p := feature.OutOfMemory(sidecar.At)
		p.Subject = fmt.Sprintf("sidecar of %s on machine %q", workloadSubject(sidecar.Identity, sidecar.Address.String()), sidecar.Node)
		p.Action = "give that machine, or the unit or container that runs the program, more memory; the kernel's log has the details"
		p.Affects = workloads.Scope(sidecar.Identity, sidecar.Address)
		out = append(out, p)
	}
	return out
}
