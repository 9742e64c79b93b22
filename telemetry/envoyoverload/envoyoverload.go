// Package envoyoverload tells check which sidecars and gateways have just reported that they are overloaded. Package acceptqueue
// describes how an Envoy behaves then, and how its report shows it.
package envoyoverload

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

var codeEnvoyOverloaded = problem.Traffic.Declare("envoy-overloaded", problem.Warning, "Sidecar or gateway is overloaded",
	problem.See("proxies.md#overload"))

// listedFor lasts until an Envoy's next report, even if that is somewhat late.
const listedFor = signals.ReportInterval + 2*time.Second

// Envoy is the sender of a report.
type Envoy struct {
	// Identity is its SPIFFE ID.
	Identity string
	Address  netip.Addr
}

// Table has the overloaded Envoys that report to one replica. The zero value is empty, and safe for concurrent use.
type Table struct{ recent feature.Recent[Envoy] }

// Note records that an Envoy has reported an overload.
func (t *Table) Note(e Envoy, now time.Time) { t.recent.Note(e, now, listedFor) }

// Examine implements [feature.Snapshot]. The problem is only a warning, because any workload can lie in its reports.
func (t *Table) Examine(facts *feature.Facts) (out []feature.Problem) {
	workloads := feature.Workloads{Facts: facts}
	for _, envoy := range t.recent.Current(facts.Now) {
		out = append(out, feature.Problem{
			Code:     codeEnvoyOverloaded,
			Subject:  fmt.Sprintf("Envoy of workload %s at %s", envoy.Identity, envoy.Address),
			Expected: "it serves new connections as fast as they arrive",
			Found:    "new connections wait in its queue; open connections go on, but slowly",
			Action: "a burst after a failover or a restart ends by itself; if this lasts, give that Envoy more CPU, " +
				"run more of them, or let the callers reuse their connections",
			Affects: workloads.Scope(envoy.Identity, envoy.Address),
		})
	}
	return out
}
