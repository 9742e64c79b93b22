package diagnose

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic/canary"
)

// stuckAfter is how long a region may hold a rollout, beyond one interval, before check reports it.
const stuckAfter = 5 * time.Minute

// checkRollouts reports open rollouts, those that recently failed, and active backends that are gone.
func (v *View) checkRollouts() (out []problem) {
	for _, h := range v.Rollouts {
		if a := h.Active; a.Backend != a.Service && !v.answers(a) {
			out = append(out, problem{severity: warning, code: "active-backend-missing", subject: "service " + a.Service.String(),
				expected: a.Backend.String() + " answers for it, as rollout " + a.Rollout + " decided",
				found:    "no cluster that may export the service exports that backend, so the service has only its own endpoints, if any",
				action:   fmt.Sprintf("export %s again, or run federator rollout start %s --to SERVICE", a.Backend, a.Service)})
		}
		for i, r := range h.Rollouts {
			subject := "rollout " + r.ID
			switch latest := i == len(h.Rollouts)-1; {
			case !r.State.Ended():
				out = append(out, v.checkOpenRollout(r))
			case latest && (r.State == canary.RolledBack || r.State == canary.Refused) && v.Now.Sub(r.Abort.At) < reportAbortsFor:
				out = append(out, problem{warning, "rollout-rolled-back", subject, fmt.Sprintf("%s replaces %s", r.To(), r.From),
					fmt.Sprintf("%s in region %s: %s", r.State, r.Abort.Region, r.Abort.Reason), "read the report: federator rollout report " + r.ID, r.Abort.At})
			}
		}
	}
	return out
}

// answers reports whether an active backend provides the endpoints of its service. A service that
// was retired together with its backend counts as answered.
func (v *View) answers(a canary.Active) bool {
	i := slices.IndexFunc(v.Services, func(s *catalog.Service) bool { return s.Name == catalog.ServiceName(a.Service) })
	return i < 0 || v.Services[i].Backends[0].Set.Service == catalog.ServiceName(a.Backend)
}

func (v *View) checkOpenRollout(r *canary.View) problem {
	subject := "rollout " + r.ID
	for _, b := range r.Ballots {
		// Waiting for other regions is normal, except for their votes.
		expected := b.Hold.Code == "" || b.Hold.Code == canary.HoldInterval || b.Hold.Code == canary.HoldPaused ||
			b.Hold.Code == canary.HoldRegions && r.State != canary.Pending && r.State != canary.Finishing
		if !expected && !slices.Contains(r.Without, b.Region) && v.Now.Sub(b.Hold.Since) > stuckAfter+time.Duration(r.Spec.Interval) {
			return problem{warning, "rollout-stuck", subject, "every region advances", fmt.Sprintf("region %s holds: %s", b.Region, b.Hold.Message),
				fmt.Sprintf("fix the cause; or skip the step with federator rollout promote %s; or end it with federator rollout abort %s", r.ID, r.ID), b.Hold.Since}
		}
	}
	return problem{info, "rollout-running", subject, "one version answers for the service",
		fmt.Sprintf("the rollout of %s to %s is %s", r.Service, r.To(), r.State), "watch it: federator rollout status " + r.ID, r.Created}
}
