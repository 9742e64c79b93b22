package xdsclients

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeBootstrapRefused = problem.Declare("bootstrap-refused", problem.Error, "Envoy's bootstrap is too old",
	"The replicas refuse an Envoy whose bootstrap is [from a release before 0.7.0](../install/upgrade.md#old-bootstraps).")

// ReplaceBootstrap is the remedy for a bootstrap that the replicas refuse.
const ReplaceBootstrap = "print the bootstrap again and restart Envoy, or restart the pod or the meshed program that it belongs to. " +
	"To keep such Envoys served until then, upgrade to 0.7.0 first, and replace their bootstraps there"

// RefusedEnvoy is an Envoy that tries to connect with a bootstrap of a release before 0.7.0.
type RefusedEnvoy struct {
	Identity string
	Address  netip.Addr
}

// KilledSidecar is a machine's sidecar whose previous Envoy was killed for lack of memory.
type KilledSidecar struct {
	Identity, Node string
	Address        netip.Addr
	At             time.Time
}

// Bootstraps is what one replica has learned from the bootstraps of Envoys.
type Bootstraps struct {
	Refused []RefusedEnvoy
	Killed  []KilledSidecar
}

// Examine implements [feature.Snapshot].
func (b Bootstraps) Examine(facts *feature.Facts) []feature.Examination {
	e := feature.Examination{
		Name:    "bootstraps and memory of Envoys",
		Area:    feature.Clients,
		Skipped: len(facts.XDSClients)+len(b.Refused) == 0,
	}
	workloads := feature.Workloads{Facts: facts}
	for _, envoy := range b.Refused {
		e.Problems = append(e.Problems, feature.Problem{
			Severity: feature.Error,
			Code:     codeBootstrapRefused,
			Subject:  workloadSubject(envoy.Identity, envoy.Address.String()),
			Affects:  workloads.Scope(envoy.Identity, envoy.Address),
			Expected: "a bootstrap of release 0.7.0 or later",
			Found:    "its Envoy has an earlier one, so replica " + facts.Replica + " refuses it, and it keeps its last endpoints and policies",
			Action:   ReplaceBootstrap,
		})
	}
	for _, sidecar := range b.Killed {
		if p, isRecent := feature.OutOfMemory(sidecar.At, facts.Now); isRecent {
			p.Subject = fmt.Sprintf("sidecar of %s on machine %q", workloadSubject(sidecar.Identity, sidecar.Address.String()), sidecar.Node)
			p.Action = "give that machine, or the unit or container that runs the program, more memory; the kernel's log has the details"
			p.Affects = workloads.Scope(sidecar.Identity, sidecar.Address)
			e.Problems = append(e.Problems, p)
		}
	}
	return []feature.Examination{e}
}
