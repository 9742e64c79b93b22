package xdsclients

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var codeOldBootstrap = problem.Declare("old-bootstrap", problem.Info, "Envoy has an old bootstrap",
	"An Envoy runs with the bootstrap of an earlier release, and so [does not report everything](observe.md#old-bootstraps).")

// Bootstrap is what the bootstrap of an Envoy says about it.
type Bootstrap struct {
	Identity, Node string
	Address        netip.Addr
	// IsOld is true if an earlier release generated the bootstrap, and NoSignals if the Envoy also sends no golden signals.
	IsOld, NoSignals bool
	// OutOfMemory is when the Envoy's predecessor was killed for lack of memory, or zero.
	OutOfMemory time.Time
}

// Bootstraps lists the Envoys of one replica that have an old bootstrap, or were restarted after running out of memory.
type Bootstraps []Bootstrap

// Examine implements [feature.Snapshot].
func (all Bootstraps) Examine(facts *feature.Facts) []feature.Examination {
	e := feature.Examination{Name: "bootstraps and memory of Envoys", Area: feature.Clients, Skipped: len(facts.XDSClients) == 0}
	workloads := feature.Workloads{Facts: facts}
	old := map[string][]Bootstrap{}
	for _, b := range all {
		if b.IsOld {
			old[b.Identity] = append(old[b.Identity], b)
		}
		if p, isRecent := feature.OutOfMemory(b.OutOfMemory, facts.Now); isRecent {
			p.Subject = fmt.Sprintf("sidecar of %s on machine %q", workloadSubject(b.Identity, b.Address.String()), b.Node)
			p.Action = "give that machine, or the unit or container that runs the program, more memory; the kernel's log has the details"
			p.Affects = workloads.Scope(b.Identity, b.Address)
			e.Problems = append(e.Problems, p)
		}
	}
	for _, identity := range slices.Sorted(maps.Keys(old)) {
		e.Problems = append(e.Problems, oldBootstrap(old[identity]))
	}
	return []feature.Examination{e}
}

// oldBootstrap describes the Envoys of one workload.
func oldBootstrap(envoys []Bootstrap) feature.Problem {
	lacks := "retries, ejected endpoints and queues are unknown"
	var names []string
	for _, b := range envoys {
		names = append(names, fmt.Sprintf("%q at %s", b.Node, b.Address))
		if b.NoSignals {
			lacks = "latency, causes and plaintext calls are unknown, and failed requests cannot be told from retried ones"
		}
	}
	return feature.Problem{
		Severity: feature.Info,
		Code:     codeOldBootstrap,
		Subject:  "Envoys of workload " + envoys[0].Identity,
		Expected: "the bootstrap of this release",
		Found:    fmt.Sprintf("an earlier one in %s, so %s", brief.List(names, feature.MaxListed), lacks),
		Action: "when all replicas are upgraded, restart its pod or its command with this release; " +
			"print the bootstrap of an explicit Envoy or a gateway again first",
	}
}
