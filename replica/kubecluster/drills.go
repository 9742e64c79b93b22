package kubecluster

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/replica/objectsync"
	"github.com/federator/federator/replica/v1alpha1"
)

// maxFindings limits the findings that the status of a Drill lists.
const maxFindings = 5

// maxStatusRegions is the limit of the Drill CRD on the regions in a status.
const maxStatusRegions = 64

// drillStarter implements [objectsync.Drills].
type drillStarter struct{ drillrun.Proposer }

// Report summarizes a drill for the status of its Drill resource.
func (i drillStarter) Report(v *catalog.DrillView) objectsync.DrillReport {
	members := i.Members.Regions()
	r := drill.MakeReport(drill.StoryOf(i.Catalog, *v, members, i.Catalog.Now()))
	out := objectsync.DrillReport{
		Outcome: string(r.Outcome), Detail: r.Detail, Verdict: string(r.Verdict),
		Lookups: r.Totals.Lookups, Failed: r.Totals.Failed, Begun: v.Begun, Ended: v.Ended,
	}
	for _, region := range r.Regions[:min(len(r.Regions), maxStatusRegions)] {
		out.Regions = append(out.Regions, v1alpha1.DrillRegion{
			Region: v1alpha1.Label(region.Region), Vote: region.Vote, Reason: brief.Clip(region.Reason, 500, "..."), Verdict: string(region.Verdict),
		})
	}
	return out
}

// StartDrill implements [objectsync.Drills]. It starts the drill as an operator of this region would,
// without force. The ID shows whether the drill was already started.
func (i drillStarter) StartDrill(ctx context.Context, d catalog.Drill) error {
	if err := i.Region.CatchUp(ctx); err != nil {
		return err
	}
	key := catalog.ObjectKey{Kind: catalog.KindDrill, Name: d.ID}
	if i.has(key) {
		return nil // this or another replica has already started the drill
	}
	if known := i.Members.Regions(); !slices.Contains(known, d.Scope.Region) {
		slices.Sort(known)
		return &objectsync.Refusal{Reason: v1alpha1.ReasonUnsafe, Message: "there is no region " + d.Scope.Region + "; the regions are " + strings.Join(known, ", ")}
	}
	drillrun.AwaitFreeVote(ctx, i.Catalog, i.Members.Self.Region)
	if unsafe := drill.Unsafe(i.Judge(d)); len(unsafe) > 0 {
		return &objectsync.Refusal{Reason: v1alpha1.ReasonUnsafe, Message: "its plan is unsafe: " + strings.Join(unsafe[:min(len(unsafe), maxFindings)], "; ")}
	}
	err := i.Propose(ctx, &state.StartDrill{Drill: d})
	if !errors.Is(err, state.ErrConflict) {
		return err
	}
	if i.has(key) {
		return nil // the conflict was with this same drill
	}
	return &objectsync.Refusal{Reason: v1alpha1.ReasonTaken, Message: err.Error()}
}

// has reports whether the region's state has an object that is not deleted.
func (i drillStarter) has(key catalog.ObjectKey) (exists bool) {
	i.Region.Read(func(s *state.State) {
		o := s.Object(key)
		exists = o != nil && !o.Deleted
	})
	return exists
}

// StopDrill implements [objectsync.Drills].
func (i drillStarter) StopDrill(ctx context.Context, id, reason string) error {
	return i.Propose(ctx, &state.MarkBallot{Drill: id, End: &catalog.DrillEnd{
		Outcome: catalog.OutcomeStopped, Reason: brief.Clip(reason, 1000, "..."), Actor: i.Region.Meta().Actor, At: i.Catalog.Now().UTC(),
	}})
}
