package lostwrites

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

const (
	auditAction = "write-lost"
	// reportFor is how long check reports a loss in the audit trail.
	reportFor = 7 * brief.Day
)

// Loss is a write of this region that another region overwrote without having seen it, as recorded in the audit trail.
type Loss struct {
	Object, Description string
	At                  time.Time
}

// record adds a lost write to the audit trail, unless an earlier leader has done so, perhaps with other answers.
func (t *Tracker) record(ctx context.Context, r replacedWrite, a answers) error {
	what := "version"
	if r.Object.Deleted {
		what = "deletion"
	}
	written := time.Unix(0, r.Object.Version.HLC).UTC().Format("2006-01-02 15:04:05.000")
	object := r.Object.ObjectKey.String()
	lost := fmt.Sprintf("the %s written in region %s by %s at %s UTC was overwritten by ", what, r.Object.Version.Region, r.Object.Actor, written)
	if slices.ContainsFunc(t.losses.update(t.Region), func(l Loss) bool { return l.Object == object && strings.HasPrefix(l.Description, lost) }) {
		return nil
	}
	return t.Region.Write(ctx, &state.Audit{Action: auditAction, Target: object, Detail: lost + r.overwrittenBy(a)})
}

// overwrittenBy describes what has replaced a write, and says so if the answers leave its loss uncertain.
func (r replacedWrite) overwrittenBy(a answers) string {
	switch region := r.winner.Version.Region; {
	case r.isSurelyLost():
	case !a.answered[region]:
		return fmt.Sprintf("a later write of region %s, which cannot be asked whether it knew that one", region)
	case a.err != nil:
		return "later writes, and not every region can be asked whether those built on it"
	case a.forgotten[r.id()]:
		return "so many later writes that the regions no longer know whether those built on it"
	}
	return "a concurrent write"
}

// auditIndex has the losses in the audit trail. It reads each entry once.
type auditIndex struct {
	mu      sync.Mutex
	lastSeq uint64 // of the last audit entry that was read
	losses  []Loss
}

// update returns the losses, the oldest first. The caller must not change them.
func (x *auditIndex) update(region *consensus.Region) []Loss {
	x.mu.Lock()
	defer x.mu.Unlock()
	var entries []state.AuditEntry
	region.Read(func(s *state.State) {
		if last := s.Audit(1); len(last) == 1 && last[0].Seq > x.lastSeq { // Audit(n) returns the newest n entries
			entries = s.Audit(int(min(last[0].Seq-x.lastSeq, state.AuditLimit)))
		}
	})
	for _, e := range entries {
		// An entry's Action is the type of its command. The action that record passed is at the start of Detail.
		if description, ok := strings.CutPrefix(e.Detail, auditAction+": "); ok && e.Action == string(state.TypeAudit) {
			x.losses = append(x.losses[max(0, len(x.losses)-state.AuditLimit):], Loss{Object: e.Target, Description: description, At: e.Time})
		}
		x.lastSeq = e.Seq
	}
	return x.losses
}

// Code is the code of a lost write.
var Code = problem.Regions.Declare("write-lost", problem.Warning|problem.Info, "Concurrent write was lost",
	problem.InformsAfter(brief.Day))

// Snapshot has the lost writes of the local region.
type Snapshot []Loss

// Examine implements [feature.Snapshot]. It reports the latest loss of each object.
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	reported := map[string]bool{}
	for _, loss := range slices.Backward(s) {
		if !reported[loss.Object] && facts.Now.Sub(loss.At) <= reportFor {
			out = append(out, loss.Problem())
		}
		reported[loss.Object] = true
	}
	return out
}

// Problem describes the loss for check.
func (l Loss) Problem() feature.Problem {
	return feature.Problem{
		Code:     Code,
		Subject:  l.Object,
		Expected: "only one region writes an object at a time",
		Found:    l.Description,
		Action:   "check whether the current version is the one you want, and apply or delete the object again if it is not",
		Since:    l.At,
	}
}
