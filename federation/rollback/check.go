package rollback

import (
	"fmt"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/replication"
)

var (
	codeDataRolledBack = problem.Regions.Declare("data-rolled-back", problem.Warning, "Region's data was rolled back",
		problem.See("../operate/recover-replica.md#a-data-directory-from-a-copy"), problem.EndsAfter(reportFor))
	codeReplicaSuperseded = problem.Replicas.Declare("replica-superseded", problem.Error, "Replica runs from old data")
	codeCopyDiverged      = problem.Regions.Declare("copy-diverged", problem.Error|problem.Warning, "Replica's copy of a region has diverged",
		problem.See("consistency.md#how-data-reaches-other-regions"))
)

// reportFor is how long a fault is reported after it has been repaired.
const reportFor = 24 * time.Hour

// Snapshot is what "federator check" needs to report rolled-back data, and copies of a region that differ from their source.
type Snapshot struct {
	SupersededBy []string // unknown replicas that run this region with newer data
	Links        []replication.LinkStatus
	// LocalRepair is when the replica repaired its copy of its own region, or zero.
	LocalRepair time.Time
}

// Snapshot returns the state for check.
func (d *Detector) Snapshot(links []replication.LinkStatus) Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Snapshot{SupersededBy: d.supersededBy, Links: links, LocalRepair: d.localRepair}
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	if at := facts.About.RolledBack; !at.IsZero() {
		out = append(out, feature.Problem{
			Code:     codeDataRolledBack,
			Subject:  "region " + facts.Region,
			Expected: "data that is as new as what the region has published",
			Found:    "its data directory was put back from an older copy, so it continues in a new epoch; its join tokens were revoked",
			Action: "applied services and policies come back from the other regions; compare federator get staticservices with your files, " +
				"and see federator audit",
			Since: at,
		})
	}
	if len(s.SupersededBy) > 0 {
		out = append(out, feature.Problem{
			Code:     codeReplicaSuperseded,
			Subject:  "replica " + facts.Replica,
			Affects:  feature.OfRegion(facts.Region),
			Expected: "the same replicas of this region as the other regions know",
			Found:    fmt.Sprintf("they have newer data of this region, with the replicas %.200q, which this replica does not know; it publishes nothing", s.SupersededBy),
			Action: "check whether this replica uses the right data directory, and ask another region whether those replicas run: federator members. " +
				"Only if the directory is right and they run, stop this one, move the directory away, and join again; " +
				"only if they are lost, stop it and run federator region recover",
		})
	}
	links := append([]replication.LinkStatus{{Region: facts.Region, LastDivergence: s.LocalRepair}}, s.Links...)
	for _, l := range links {
		if l.Diverged || !l.LastDivergence.IsZero() && facts.Now.Sub(l.LastDivergence) < reportFor {
			out = append(out, divergence(l))
		}
	}
	return out
}

func divergence(l replication.LinkStatus) feature.Problem {
	p := feature.Problem{
		Severity: feature.Warning,
		Code:     codeCopyDiverged,
		Subject:  "region " + l.Region,
		Expected: "the same records as that region has at the same version",
		Found:    "the copy differed, and was replaced with a full snapshot",
		Action: "if a data directory was put back from a copy, nothing more is needed; otherwise check the disks for errors, " +
			"and report it with the output of federator debug",
		Since: l.LastDivergence,
	}
	if l.Diverged {
		p.Severity, p.Affects = feature.Error, feature.OfRegion(l.Region)
		p.Found = "the copy differs; a full snapshot is requested once a minute"
	}
	return p
}
