package xdsclients

import (
	"fmt"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/xds/presence"
)

// unregisteredWarnFor is how long a sidecar without a pod or a lease is a warning. Its machine may just have been switched off.
const unregisteredWarnFor = 15 * time.Minute

// LostSidecars lists the missing sidecars that were last connected to this replica.
type LostSidecars []presence.Lost

// Examine implements [feature.Snapshot].
func (all LostSidecars) Examine(facts *feature.Facts) (out []feature.Problem) {
	workloads := feature.Workloads{Facts: facts}
	for _, s := range all {
		p := feature.Problem{
			Code:     codeXDSClientLost,
			Subject:  fmt.Sprintf("sidecar of %s on machine %q", workloadSubject(s.Identity, s.Address.String()), s.Name),
			Expected: "a running sidecar is connected to a replica",
			Found:    "it has closed its connection to replica " + facts.Replica,
			Action:   "check that it can reach the replicas' xDS port, by default TCP 7444, and that it has CPU; ",
			Since:    s.Since,
			Affects:  workloads.Scope(s.Identity, s.Address),
		}
		if s.Dropped {
			p.Found = "it has lost its connection to replica " + facts.Replica + " without closing it"
		}
		p.Found += ", and has not connected again"
		switch {
		case s.InPod:
			p.Subject = fmt.Sprintf("sidecar of %s in pod %q", workloadSubject(s.Identity, s.Address.String()), s.Name)
			p.Found += ", although its pod has not ended"
			p.Action += "see whether its node is up, and read the log of the pod's container federator-proxy"
		case s.Runs != nil: // its machine has registered an endpoint
			p.Found += ", although its endpoint is still registered"
			p.Action += "see whether that machine is up, and read the output of the sidecar's command there"
		default:
			p.Action += "read the output of the sidecar's command on that machine. If the machine is off, do nothing; this report ends after a day"
			if facts.Now.Sub(s.Since) >= unregisteredWarnFor {
				p.Severity = feature.Info
			}
		}
		p.Found += "; it keeps its last endpoints and policies, so its calls fail when servers move, and top and tap do not show them"
		out = append(out, p)
	}
	return out
}
