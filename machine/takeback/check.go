package takeback

import (
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var codeNotTakenBack = problem.Services.Declare("services-not-taken-back", problem.Warning|problem.Info,
	"Restored region may lack applied services",
	problem.See("../operate/recover.md#applied-services-after-a-restore"), problem.ShowsAfter(30*time.Second),
	problem.InformsAfter(brief.Day), problem.EndsAfter(askFor))

// maxNamed is how many services a message names.
const maxNamed = 20

// Snapshot has what is left of a restore, of this region or of another.
type Snapshot struct {
	// Since is when this region began to take back its services. Awaited are the regions that have not answered, and NotTaken the
	// services that it has left as they were.
	Since             time.Time
	Awaited, NotTaken []string
	// Unclaimed are the copies that other regions have not merged.
	Unclaimed []KeptCopy
}

func snapshot(a *Applied, s *Superseded) Snapshot {
	out := Snapshot{Awaited: a.Awaited(), Unclaimed: s.current()}
	a.mu.Lock()
	defer a.mu.Unlock()
	out.Since, out.NotTaken = a.since, a.notTaken
	return out
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	report := func(subject string, since time.Time, names []string, found, action string) {
		if len(names) == 0 {
			return
		}
		out = append(out, feature.Problem{
			Code:     codeNotTakenBack,
			Subject:  subject,
			Expected: "a restored region has its newest applied services",
			Found:    found + ": " + brief.List(names, maxNamed),
			Action:   action + "compare federator get staticservices in that region with your files, and apply what is missing",
			Since:    since,
		})
	}
	report("region "+facts.Region, s.Since, s.Awaited,
		"these regions may know of later changes, and are unreachable or run release 0.8", "make them reachable, or ")
	report("services of region "+facts.Region, s.Since, s.NotTaken,
		"these services were changed after the backup, and stay as they are here, because an operator or another source has written them too", "")
	for _, k := range s.Unclaimed {
		report("copy of region "+k.Region, k.Since, k.Differ, "this replica had other versions of these services before that region's new epoch",
			"check that "+k.Region+" reaches and trusts this region, or ")
	}
	return out
}
