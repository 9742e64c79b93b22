package objects

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
)

var (
	codeUndecided = problem.Regions.Declare("objects-undecided", problem.Warning|problem.Info,
		"Objects of an old backup are not in effect",
		problem.See("../operate/backup.md#an-old-backup"), problem.InformsAfter(brief.Day))
	codeDisowned = problem.Regions.Declare("objects-disowned", problem.Warning, "Region has no record of objects in its name",
		problem.See("security.md#signed-objects"), problem.Follows(problem.PausedReplica)) // the catalog follows Raft
)

const (
	// reportUndecidedFor is how long each undecided object is listed.
	reportUndecidedFor = 30 * brief.Day
	// maxNamed is how many objects a problem names.
	maxNamed = 20
)

// Snapshot has the objects that a restore could not settle.
type Snapshot struct {
	// Undecided are those that only an old backup has; see [state.State.Undecided].
	Undecided []state.Overwritten
	// Disowned are in effect in the name of this region, which does not store them.
	Disowned []catalog.ObjectKey
}

// Snapshot returns what check needs.
func (d *Reconciler) Snapshot() feature.Snapshot {
	var snapshot Snapshot
	var inEffect []*catalog.Object // read before the state, which has every write of this region first
	for _, other := range d.Members.UnadoptedObjects() {
		if o := d.Members.Catalog.Object(other.ObjectKey); o != nil {
			inEffect = append(inEffect, o)
		}
	}
	slices.SortFunc(inEffect, catalog.CompareObjects)
	inEffect = slices.Compact(inEffect)
	now := d.Now()
	takesBack := d.mayHaveLostWrites(now)
	d.Region.Read(func(s *state.State) {
		snapshot.Undecided = s.Undecided()
		for _, o := range inEffect {
			if takesBack || o.Version.Region != s.About().Region || hasExpired(o, now) {
				continue
			}
			if stored := s.Object(o.ObjectKey); stored == nil || o.Version.Compare(stored.Version) > 0 {
				snapshot.Disowned = append(snapshot.Disowned, o.ObjectKey)
			}
		}
	})
	if !d.Region.IsCurrent() { // the catalog is still that of the previous run
		snapshot.Disowned = nil
	}
	return snapshot
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	var undecided []string
	var since time.Time
	for _, o := range s.Undecided {
		if facts.Now.Sub(o.At) < reportUndecidedFor && o.Object.IsFromOperator() {
			undecided = append(undecided, o.Object.ObjectKey.String())
			since = slices.MaxFunc([]time.Time{since, o.At}, time.Time.Compare)
		}
	}
	if len(undecided) > 0 {
		out = append(out, feature.Problem{
			Code:     codeUndecided,
			Subject:  "region " + facts.Region,
			Expected: "another region has each object of the backup, or its deletion",
			Found:    "these objects are not in effect, because they may have been deleted since the backup: " + brief.List(undecided, maxNamed),
			Action: "print the ones that you want back with federator get KIND NAME --from-backup FILE --key-file KEY, and apply them; " +
				"create operators and machine tokens again",
			Since: since,
		})
	}
	if len(s.Disowned) > 0 {
		names := lists.Strings(s.Disowned)
		out = append(out, feature.Problem{
			Code:     codeDisowned,
			Subject:  "region " + facts.Region,
			Expected: "the region stores every object that has its signature",
			Found:    "writes or deletions of these objects are in effect, and the region has no record of writing them: " + brief.List(names, maxNamed),
			Action: "review them: federator get all. If the region has gone back to older data, apply them again here, and then delete " +
				"those that you do not want. Only if none of your operators wrote them, its CA key was stolen: " +
				"federator ca taint intermediate --region " + facts.Region,
		})
	}
	return out
}
