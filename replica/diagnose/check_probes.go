package diagnose

import (
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeHealthChecksBlocked = problem.Services.Declare("health-checks-blocked", problem.Warning, "Health checks cannot run",
	problem.See("../operate/recover-replica.md#something-on-the-replicas-machine-fails"))

// checkProbes reports health checks that cannot run because of a problem on the machine.
func (v *View) checkProbes() []feature.Problem {
	if v.ProbeFault == nil {
		return nil
	}
	return []feature.Problem{{
		Code: codeHealthChecksBlocked, Subject: v.replicaSubject(), Since: v.ProbeFaultSince,
		Expected: "health checks that can open connections", Found: v.ProbeFault.Error(),
		Action: "fix the cause on the replica's machine, such as its limit of open files or its range of source ports; until then endpoints keep their last health",
	}}
}
