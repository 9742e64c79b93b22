package rolloutrun

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeRolloutStuck         = problem.Failover.Declare("rollout-stuck", problem.Warning, "Rollout is stuck")
	codeActiveBackendMissing = problem.Failover.Declare("active-backend-missing", problem.Warning, "Active backend is missing",
		problem.See("../mesh/rollouts.md#the-active-backend"))
)

// stuckAfter is how long a region may hold a rollout, beyond one interval, before check reports it.
const stuckAfter = 5 * time.Minute

// reportAbortsFor is how long status mentions a rollout that was rolled back or refused.
const reportAbortsFor = time.Hour

// maxNotes limits the rollouts that status mentions.
const maxNotes = 20

// Snapshot has the rollouts of every service.
type Snapshot struct {
	Histories []canary.History
}

// Examine reports stuck rollouts, and active backends that are gone.
func (s *Snapshot) Examine(f *feature.Facts) (out []feature.Problem) {
	for _, h := range s.Histories {
		if a := h.Active; a.Backend != a.Service && !answers(f, a) {
			out = append(out, feature.Problem{Code: codeActiveBackendMissing, Subject: "service " + a.Service.String(),
				Affects:  feature.OfService(catalog.ServiceName(a.Service)),
				Expected: a.Backend.String() + " answers for it, as rollout " + a.Rollout + " decided",
				Found:    "no cluster that may export the service exports that backend, so the service has only its own endpoints, if any",
				Action:   fmt.Sprintf("export %s again, or run federator rollout start %s --to SERVICE", a.Backend, a.Service)})
		}
		for _, r := range h.Rollouts {
			if !r.State.Ended() {
				out = append(out, checkOpenRollout(f, r)...)
			}
		}
	}
	return out
}

// WriteStatus implements [feature.StatusWriter]. It notes the open rollouts, and the latest of a service if that has just failed.
func (s *Snapshot) WriteStatus(f *feature.Facts, out *pb.StatusResponse) {
	var notes []string
	for _, h := range s.Histories {
		for i, r := range h.Rollouts {
			note := fmt.Sprintf("the rollout of %s to %s is %s", r.Service, r.To(), r.State)
			hasFailed := r.State == canary.RolledBack || r.State == canary.Refused
			if !r.State.Ended() {
				notes = append(notes, note+"; watch it: federator rollout status "+r.ID)
			} else if hasFailed && i == len(h.Rollouts)-1 && f.Now.Sub(r.Abort.At) < reportAbortsFor {
				notes = append(notes, note+"; see why: federator rollout report "+r.ID)
			}
		}
	}
	out.Notes = append(out.Notes, brief.Most(notes, maxNotes)...)
}

// answers reports whether an active backend provides the endpoints of its service. A service that
// was retired together with its backend counts as answered.
func answers(f *feature.Facts, a canary.Active) bool {
	i := slices.IndexFunc(f.Services, func(s *catalog.Service) bool { return s.Name == catalog.ServiceName(a.Service) })
	return i < 0 || f.Services[i].Backends[0].Set.Service == catalog.ServiceName(a.Backend)
}

func checkOpenRollout(f *feature.Facts, r *canary.View) []feature.Problem {
	for _, b := range r.Ballots {
		// Waiting for other regions is normal, except for their votes.
		expected := b.Hold.Code == "" || b.Hold.Code == canary.HoldInterval || b.Hold.Code == canary.HoldPaused ||
			b.Hold.Code == canary.HoldRegions && r.State != canary.Pending && r.State != canary.Finishing
		if !expected && !slices.Contains(r.Without, b.Region) && f.Now.Sub(b.Hold.Since) > stuckAfter+time.Duration(r.Spec.Interval) {
			return []feature.Problem{{Code: codeRolloutStuck, Subject: "rollout " + r.ID, Since: b.Hold.Since,
				Affects:  feature.OfService(catalog.ServiceName(r.Service)),
				Expected: "every region advances",
				Found:    fmt.Sprintf("region %s holds: %s", b.Region, b.Hold.Message),
				Action: fmt.Sprintf("see the cause with federator rollout status %s, and fix it; "+
					"or skip the step with federator rollout promote %[1]s; or end it with federator rollout abort %[1]s", r.ID)}}
		}
	}
	return nil
}
