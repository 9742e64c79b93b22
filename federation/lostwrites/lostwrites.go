// Package lostwrites tells a region which of its writes of objects were lost to concurrent writes.
//
// Versions alone cannot show that. When generation 4 of another region replaces the local generation 2, its writer may have edited
// the local write, or may have written three times during a partition. A write was edited only if some region had it when that
// region wrote next, and only that region's history shows it. So the writer's leader asks the other regions, and records a loss in
// the audit trail, from which check reports it.
package lostwrites

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/writespb"
	"github.com/federator/federator/peering/membership"
)

const (
	// judgeWithin is how long after its replacement a write is examined. Each new leader within that time asks again.
	judgeWithin = 15 * time.Minute
	// waitForRegions is how long a verdict waits for a region that does not answer.
	waitForRegions = 10 * time.Minute
	// waitAfterStart is how long it waits at least, because a replica that has just started reaches no region yet.
	waitAfterStart = time.Minute
	// maxVersions limits one request.
	maxVersions = 1000
	// fullHistory is how many overwritten versions of an object a region keeps.
	fullHistory = 10
)

// Tracker finds and reports the lost writes of the local region.
type Tracker struct {
	writespb.UnimplementedWritesServer
	Region  *consensus.Region
	Members *membership.Members
	Peers   *membership.Peers
	Now     func() time.Time
	Started time.Time // of this process

	losses auditIndex
	// judged has the recent writes that have a verdict, with the time at which each was replaced. All writes up to revision
	// have one. Only the leader's task uses these.
	judged   map[write]time.Time
	revision catalog.ObjectRevision
}

// write identifies one version of an object.
type write struct {
	catalog.ObjectKey
	catalog.ObjectVersion
}

// replacedWrite is a write of the local region that another region's version has replaced.
type replacedWrite struct {
	state.Overwritten
	winner catalog.Object
}

func (r replacedWrite) id() write { return write{r.Object.ObjectKey, r.Object.Version} }

// isSurelyLost reports whether the versions alone prove the loss. A winner that is not later than the write cannot have been an edit of
// it, unless the write was dated too far ahead for an edit to follow its time.
func (r replacedWrite) isSurelyLost() bool {
	lead := time.Duration(r.Object.Version.HLC - r.winner.Version.HLC)
	return r.Conflict || lead >= 0 && lead <= state.MaxClockSkew // Conflict marks a write that is known to be concurrent
}

// Feature returns the leader's task, the service for other regions, and the part of check.
func (t *Tracker) Feature() feature.Feature {
	return feature.Feature{
		Tasks:    []feature.Task{{Name: "find out whether a write was lost", Every: time.Second, OnlyAfterChange: true, Do: t.judge}},
		Register: func(s grpc.ServiceRegistrar) { writespb.RegisterWritesServer(s, t) },
		Snapshot: func() feature.Snapshot { return Snapshot(t.losses.update(t.Region)) },
	}
}

// wasEdited reports whether the history of s shows that a region had version w when it wrote a later one. That is the region of s, or
// the writer of w. A restored writer has forgotten its own edits, and has only the word of others or the version that it took back.
func wasEdited(s *state.State, w write) bool {
	history := s.History(w.ObjectKey)
	i := slices.IndexFunc(history, func(o state.Overwritten) bool { return o.Object.Version == w.ObjectVersion && !o.Conflict })
	if i < 0 {
		return false
	}
	self, replacedAt := s.About().Region, history[i].At.UnixNano()
	if current := s.Object(w.ObjectKey); current != nil {
		history = append(history, state.Overwritten{Object: *current})
	}
	// Compare the times too: after a rollback of the region's data, a higher generation can predate w. An edit of a version
	// from a wrong clock predates it too, but has the time of the command that replaced it.
	follows := func(next catalog.ObjectVersion) bool {
		return next.Generation > w.Generation && (next.HLC > w.HLC || next.HLC == replacedAt)
	}
	if w.Region == self && i+1 < len(history) && history[i+1].Object.Version.Region == self && follows(history[i+1].Object.Version) {
		return true
	}
	return slices.ContainsFunc(history, func(o state.Overwritten) bool {
		next := o.Object.Version
		return (next.Region == self || next.Region == w.Region) && next.Generation == w.Generation+1 && follows(next)
	})
}

// isForgotten reports whether later versions may have pushed w out of the history, so that [wasEdited] proves nothing.
func isForgotten(s *state.State, w write) bool {
	history := s.History(w.ObjectKey)
	reachesBack := func(o state.Overwritten) bool { return o.Object.Version.Generation <= w.Generation && !o.Conflict }
	return len(history) >= fullHistory && !slices.ContainsFunc(history, reachesBack)
}

// replacedWrites returns the region's writes that were replaced since a time, unless it edited them itself. It leaves out those
// that made no difference, and the writes of replicas, which write again by themselves.
func replacedWrites(s *state.State, changes catalog.ObjectChanges, since time.Time) (replaced []replacedWrite) {
	self := s.About().Region
	for _, current := range s.ChangedObjects(changes) {
		for _, old := range s.History(current.ObjectKey) {
			r := replacedWrite{Overwritten: old, winner: *current}
			if old.Object.Version.Region != self || old.At.Before(since) || wasEdited(s, r.id()) {
				continue
			}
			same := old.Object.Deleted == current.Deleted && bytes.Equal(old.Object.Spec, current.Spec)
			if !same && old.Object.IsFromOperator() && current.Kind != catalog.KindPrimary { // a higher term is meant to replace a lower one
				replaced = append(replaced, r)
			}
		}
	}
	return replaced
}

// changes names the objects whose history may have grown. It also grows without a change of the object, when another region
// has a concurrent version that loses.
func (t *Tracker) changes() catalog.ObjectChanges {
	changes := t.Members.Catalog.ObjectsSince(t.revision)
	for _, o := range t.Members.UnadoptedObjects() {
		changes.Keys = append(changes.Keys, o.ObjectKey)
	}
	slices.SortFunc(changes.Keys, catalog.ObjectKey.Compare)
	changes.Keys = slices.Compact(changes.Keys)
	return changes
}

// judge runs on the leader. It records each replaced write as lost, unless some region knowingly wrote on top of it.
func (t *Tracker) judge(ctx context.Context) error {
	now := t.Now()
	since, changes := now.Add(-judgeWithin), t.changes()
	var replaced []replacedWrite
	t.Region.Read(func(s *state.State) { replaced = replacedWrites(s, changes, since) })
	if t.judged == nil {
		t.judged = map[write]time.Time{}
	}
	maps.DeleteFunc(t.judged, func(_ write, at time.Time) bool { return at.Before(since) })
	replaced = slices.DeleteFunc(replaced, func(r replacedWrite) bool { return !t.judged[r.id()].IsZero() })
	if len(replaced) == 0 {
		t.revision = changes.Revision
		return nil
	}
	batch := replaced[:min(len(replaced), maxVersions)]
	known := t.Members.Regions()
	for _, record := range t.Members.Registry() { // it also has the removed regions
		known = append(known, record.Name)
	}
	answers := t.askRegions(ctx, batch, known)
	var errs []error
	for _, r := range batch {
		mayWait := !r.isSurelyLost() && (now.Sub(r.At) < waitForRegions || time.Since(t.Started) < waitAfterStart)
		switch {
		case answers.edited[r.id()]: // a region has edited the write, so it is not lost
		case !slices.Contains(known, r.winner.Version.Region) && mayWait:
			// The winning region joined while this region was cut off from the authority region, and so was not asked.
			errs = []error{fmt.Errorf("region %s is not known yet", r.winner.Version.Region)}
			continue
		case answers.err != nil && mayWait:
			errs = []error{answers.err}
			continue
		default:
			if err := t.record(ctx, r, answers); err != nil {
				return err
			}
		}
		t.judged[r.id()] = r.At
	}
	if len(batch) < len(replaced) {
		errs = append(errs, errors.New("more writes are waiting"))
	}
	return errors.Join(errs...)
}

// answers holds the other regions' responses about some writes.
type answers struct {
	edited, forgotten map[write]bool
	// answered has the regions that have answered, and the local one.
	answered map[string]bool
	// err is set if a region is unreachable.
	err error
}

// askRegions asks all other regions. One that is not among the known ones, and that an answer names, counts as unreachable.
func (t *Tracker) askRegions(ctx context.Context, replaced []replacedWrite, known []string) answers {
	request := &writespb.Versions{}
	for _, r := range replaced {
		w := r.id()
		request.Versions = append(request.Versions, &writespb.Version{Kind: string(w.Kind), Name: w.Name, Generation: w.Generation, Hlc: w.HLC, Region: w.Region})
	}
	all := answers{edited: map[write]bool{}, forgotten: map[write]bool{}, answered: map[string]bool{t.Members.Self.Region: true}}
	failed := map[string]bool{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, region := range t.Members.Others() {
		asking.Go(func() {
			answer, err := membership.Ask(ctx, t.Peers, t.Members.Of(region), 2*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*writespb.Versions, error) {
				return writespb.NewWritesClient(c).ListEdited(ctx, request)
			})
			mu.Lock()
			defer mu.Unlock()
			all.answered[region] = err == nil
			if err != nil {
				failed[region] = true
			}
			for _, named := range answer.GetRegions() {
				if !slices.Contains(known, named) {
					failed[named] = true
				}
			}
			for _, v := range answer.GetVersions() {
				all.edited[writeOf(v)] = true
			}
			for _, v := range answer.GetForgotten() {
				all.forgotten[writeOf(v)] = true
			}
		})
	}
	asking.Wait()
	if len(failed) > 0 {
		all.err = fmt.Errorf("the regions %v do not answer", slices.Sorted(maps.Keys(failed)))
	}
	return all
}

func writeOf(v *writespb.Version) write {
	return write{
		catalog.ObjectKey{Kind: catalog.ObjectKind(v.GetKind()), Name: v.GetName()},
		catalog.ObjectVersion{Generation: v.GetGeneration(), HLC: v.GetHlc(), Region: v.GetRegion()},
	}
}

// ListEdited implements [writespb.WritesServer].
func (t *Tracker) ListEdited(ctx context.Context, request *writespb.Versions) (*writespb.Versions, error) {
	if n := len(request.GetVersions()); n > maxVersions {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d versions, found %d", maxVersions, n)
	}
	// Catch up first. Otherwise this replica could deny an edit that the caller has already received from another replica.
	if err := t.Region.CatchUp(ctx); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	answer := &writespb.Versions{Regions: t.Members.Regions()}
	t.Region.Read(func(s *state.State) {
		for _, v := range request.GetVersions() {
			if wasEdited(s, writeOf(v)) {
				answer.Versions = append(answer.Versions, v)
			} else if isForgotten(s, writeOf(v)) {
				answer.Forgotten = append(answer.Forgotten, v)
			}
		}
	})
	return answer, nil
}
