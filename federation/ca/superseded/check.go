package superseded

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var (
	codeDecisionsPending = problem.Trust.Declare("decisions-pending", problem.Error, "Former authority's decisions are not applied",
		problem.See("../operate/authority.md#a-takeover-during-a-partition"))
	codeRevocationOverruled = problem.Trust.Declare("revocation-overruled", problem.Warning, "Revocation is no longer in effect",
		problem.See("../operate/authority.md#a-takeover-during-a-partition"))
)

// repeatWithin is how long the authority region may take to repeat the decisions of a superseded list.
const repeatWithin = 30 * time.Second

// Snapshot has the decisions of a former authority region that a takeover has dropped from the trust list. The new authority
// region has yet to apply the Pending ones again, and will not apply the Overruled ones.
type Snapshot struct {
	Pending   []Pending
	Overruled []Overruled
}

// Snapshot returns the state for check.
func (s *Store) Snapshot() feature.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Snapshot{Pending: s.pending, Overruled: slices.Clone(s.content.Overruled)}
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	if i := slices.IndexFunc(s.Pending, func(p Pending) bool { return facts.Now.Sub(p.Since) > repeatWithin }); i >= 0 {
		loss := s.Pending[i].Loss
		out = append(out, feature.Problem{
			Code:     codeDecisionsPending,
			Subject:  "the trust list",
			Affects:  feature.OfRegion(facts.Region),
			Expected: "a trust list with the decisions of the former authority region",
			Found: fmt.Sprintf("it lacks revocations (%d), new regions (%d), or tainted or replaced CAs (%d); this replica enforces those revocations, but others may not",
				len(loss.Revocations), len(loss.Joined), len(loss.Tainted)+len(loss.Rotated)),
			Action: "make sure that the authority region is reachable and runs this release; it then repeats the decisions by itself",
			Since:  s.Pending[i].Since,
		})
	}
	for _, o := range s.Overruled {
		out = append(out, feature.Problem{
			Code:     codeRevocationOverruled,
			Subject:  "key " + o.KeyID.Short() + " of " + o.Region,
			Expected: "a key that stays revoked",
			Found:    fmt.Sprintf("it was revoked (%q), but another region has taken over since, and has not repeated that", o.Reason),
			Action: "see which region is the authority now: federator ca status. If the takeover was intended and " + o.Region + " may stay, do nothing; " +
				"only for a stolen key, run in the authority region: federator ca taint intermediate --region " + o.Region,
			Since: o.Since,
		})
	}
	return out
}
