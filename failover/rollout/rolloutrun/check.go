package rolloutrun

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var (
	codeRolloutRunning = problem.Declare("rollout-running", problem.Info, "Rollout is running", "A [rollout](../mesh/rollouts.md) is open.")
	codeRolloutStuck   = problem.Declare("rollout-stuck", problem.Warning, "Rollout is stuck",
		"A region has held a rollout for 5 minutes longer than its interval, for example without enough requests.")
	codeRolloutRolledBack = problem.Declare("rollout-rolled-back", problem.Info, "Rollout was rolled back",
		"The latest rollout of a service was rolled back or refused in the last hour.")
	codeActiveBackendMissing = problem.Declare("active-backend-missing", problem.Warning, "Active backend is missing",
		"A service has fallen back to its own endpoints, because its [active backend](../mesh/rollouts.md#the-active-backend) is not "+
			"exported.")
)

// stuckAfter is how long a region may hold a rollout, beyond one interval, before check reports it.
const stuckAfter = 5 * time.Minute

// reportAbortsFor is how long check reports a rollout that was rolled back or refused.
const reportAbortsFor = time.Hour

// Snapshot has the rollouts of every service.
type Snapshot struct {
	Histories []canary.History
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(f *feature.Facts) []feature.Examination {
	return []feature.Examination{{Name: "rollouts", Area: feature.Changes, Problems: s.checkRollouts(f)}}
}

// checkRollouts reports open rollouts, those that recently failed, and active backends that are gone.
func (s *Snapshot) checkRollouts(f *feature.Facts) (out []feature.Problem) {
	for _, h := range s.Histories {
		if a := h.Active; a.Backend != a.Service && !answers(f, a) {
			out = append(out, feature.Problem{Severity: feature.Warning, Code: codeActiveBackendMissing, Subject: "service " + a.Service.String(),
				Affects:  feature.OfService(catalog.ServiceName(a.Service)),
				Expected: a.Backend.String() + " answers for it, as rollout " + a.Rollout + " decided",
				Found:    "no cluster that may export the service exports that backend, so the service has only its own endpoints, if any",
				Action:   fmt.Sprintf("export %s again, or run federator rollout start %s --to SERVICE", a.Backend, a.Service)})
		}
		for i, r := range h.Rollouts {
			subject := "rollout " + r.ID
			switch latest := i == len(h.Rollouts)-1; {
			case !r.State.Ended():
				out = append(out, checkOpenRollout(f, r))
			case latest && (r.State == canary.RolledBack || r.State == canary.Refused) && f.Now.Sub(r.Abort.At) < reportAbortsFor:
				out = append(out, feature.Problem{Severity: feature.Info, Code: codeRolloutRolledBack, Subject: subject, Since: r.Abort.At,
					Affects:  feature.OfService(catalog.ServiceName(r.Service)),
					Expected: fmt.Sprintf("%s replaces %s", r.To(), r.From),
					Found:    fmt.Sprintf("%s in region %s: %s", r.State, r.Abort.Region, r.Abort.Reason),
					Action:   "read the report: federator rollout report " + r.ID})
			}
		}
	}
	return out
}

// answers reports whether an active backend provides the endpoints of its service. A service that
// was retired together with its backend counts as answered.
func answers(f *feature.Facts, a canary.Active) bool {
	i := slices.IndexFunc(f.Services, func(s *catalog.Service) bool { return s.Name == catalog.ServiceName(a.Service) })
	return i < 0 || f.Services[i].Backends[0].Set.Service == catalog.ServiceName(a.Backend)
}

func checkOpenRollout(f *feature.Facts, r *canary.View) feature.Problem {
	subject := "rollout " + r.ID
	for _, b := range r.Ballots {
		// Waiting for other regions is normal, except for their votes.
		expected := b.Hold.Code == "" || b.Hold.Code == canary.HoldInterval || b.Hold.Code == canary.HoldPaused ||
			b.Hold.Code == canary.HoldRegions && r.State != canary.Pending && r.State != canary.Finishing
		if !expected && !slices.Contains(r.Without, b.Region) && f.Now.Sub(b.Hold.Since) > stuckAfter+time.Duration(r.Spec.Interval) {
			return feature.Problem{Severity: feature.Warning, Code: codeRolloutStuck, Subject: subject, Since: b.Hold.Since,
				Affects:  feature.OfService(catalog.ServiceName(r.Service)),
				Expected: "every region advances",
				Found:    fmt.Sprintf("region %s holds: %s", b.Region, b.Hold.Message),
				Action: fmt.Sprintf("see the cause with federator rollout status %s, and fix it; "+
					"or skip the step with federator rollout promote %[1]s; or end it with federator rollout abort %[1]s", r.ID)}
		}
	}
	return feature.Problem{Severity: feature.Info, Code: codeRolloutRunning, Subject: subject, Since: r.Created,
		Expected: "one version answers for the service",
		Found:    fmt.Sprintf("the rollout of %s to %s is %s", r.Service, r.To(), r.State),
		Action:   "watch it: federator rollout status " + r.ID}
}
