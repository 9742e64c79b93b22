package objectapi

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds"
)

const (
	// maxNamed is how many objects of a deletion are named in a list or a message.
	maxNamed = 3
	// unknownPhase is the status with which a Rollout is stored without being started.
	unknownPhase = "Unknown"
	// afterRestore is the advice for a region that has lost the part of its services' history that is newer than its backup.
	afterRestore = "static services that were deleted after the backup do not come back with undelete; apply their last version " +
		"from \"federator history staticservice NAME\" or \"federator get staticservice NAME --from-backup FILE\""
)

// deletion is what one command has deleted.
type deletion []state.Deleted

// idOf returns the ID by which a tombstone identifies its deletion. It is the same in every region.
func idOf(d state.Deleted) string { return strconv.FormatInt(d.Tombstone.Version.HLC, 36) }

// objectOf returns the object that a key of the history stands for. It has no kind unless users can apply it, which leaves out
// all credentials: operators, machine tokens and ACME keys.
func (o *Service) objectOf(key catalog.ObjectKey) kinds.Object {
	if key.Kind == state.KindService {
		cluster, name, _ := strings.Cut(key.Name, "/")
		return kinds.Object{Kind: o.Kinds.Named(kinds.KindStaticService), Cluster: cluster, Name: name}
	}
	for _, k := range o.Kinds {
		if k.StoredAs == key.Kind && !k.PerCluster {
			return kinds.Object{Kind: k, Name: key.Name}
		}
	}
	return kinds.Object{}
}

// deletions returns those of some keys, or of all for nil, the newest first.
func (o *Service) deletions(keys []catalog.ObjectKey) (all []deletion) {
	var commands [][]state.Deleted
	o.Store().Raft.Read(func(st *state.State) { commands = st.Deletions(keys) })
	for _, d := range commands {
		if d = slices.DeleteFunc(d, func(d state.Deleted) bool { return o.objectOf(d.Tombstone.ObjectKey).Kind == nil }); len(d) > 0 {
			all = append(all, d)
		}
	}
	return all
}

// deletionIDs returns the IDs that undo the deletions of a request that was just committed.
func (o *Service) deletionIDs(deleted []*Change) (ids []string) {
	keys := []catalog.ObjectKey{}
	for _, c := range deleted {
		keys = append(keys, c.historyKey())
	}
	for _, d := range o.deletions(keys) {
		if slices.ContainsFunc(d, func(d state.Deleted) bool { return !d.WrittenSince }) {
			ids = append(ids, idOf(d[0]))
		}
	}
	return ids
}

func (o *Service) describe(d deletion) *kindspb.Deletion {
	first := d[0].Tombstone
	out := &kindspb.Deletion{Id: idOf(d[0]), Objects: uint32(len(d))}
	out.Revision = &kindspb.Revision{Written: timestamppb.New(time.Unix(0, d[0].At)), Region: first.Version.Region, Actor: first.Actor}
	for i, deleted := range d {
		if !deleted.WrittenSince {
			out.StillDeleted++
		}
		if i < maxNamed {
			out.Names = append(out.Names, o.objectOf(deleted.Tombstone.ObjectKey).String())
		}
	}
	return out
}

// ListDeletions implements [kindspb.ObjectsServer].
func (o *Service) ListDeletions(_ context.Context, r *kindspb.ListDeletionsRequest) (*kindspb.ListDeletionsResponse, error) {
	all, out := o.deletions(nil), &kindspb.ListDeletionsResponse{}
	for _, d := range all[:min(len(all), int(r.GetLimit()))] {
		out.Deletions = append(out.Deletions, o.describe(d))
	}
	return out, nil
}

// Undelete implements [kindspb.ObjectsServer]. It is an apply of the deleted versions, with all of its checks.
func (o *Service) Undelete(ctx context.Context, r *kindspb.UndeleteRequest) (*kindspb.ChangeResponse, error) {
	s := o.Store()
	if err := s.CatchUp(ctx, r.GetDryRun()); err != nil {
		return nil, err
	}
	all := o.deletions(nil)
	at := slices.IndexFunc(all, func(d deletion) bool {
		return slices.ContainsFunc(d, func(d state.Deleted) bool { return idOf(d) == r.GetId() })
	})
	if at < 0 {
		return nil, apierror.Unmet("NO_HISTORY", "the history of region %s has no deletion %.40q; list the known ones with: federator undelete\n"+
			"if another region made it, run the command there\nif this region made it and was restored since, %s", s.Self.Region, r.GetId(), afterRestore)
	}
	undone := o.describe(all[at])
	request, skipped, err := o.undoing(all[at], r)
	if err != nil {
		return nil, err
	}
	batches, err := o.acceptAny(ctx, request, true)
	if err != nil {
		return nil, err
	}
	tombstones := map[catalog.ObjectKey]catalog.ObjectVersion{}
	for _, d := range all[at] {
		tombstones[d.Tombstone.ObjectKey] = d.Newest
	}
	for i := range batches {
		batches[i].tombstones = tombstones
		batches[i].handler.StartsWork = false // a rollout that has ended is only stored, so it is part of the change
	}
	response := &kindspb.ChangeResponse{}
	if len(batches) > 0 {
		if response, err = o.change(ctx, request, batches, nil); err != nil {
			return nil, err
		}
	}
	response.Changes = append(response.Changes, skipped...)
	response.Undone = undone
	if warning := o.missingServices(all[at]); warning != "" {
		last := response.Changes[len(response.Changes)-1] // every object of the deletion has an entry
		last.Warnings = append(last.Warnings, warning)
	}
	return response, nil
}

// missingServices returns a warning if the command may have deleted static services of which this region has no record.
func (o *Service) missingServices(d deletion) (warning string) {
	s := o.Store()
	if region := d[0].Tombstone.Version.Region; region != s.Self.Region {
		return "if the same command deleted static services, they come back only if you run this undelete in region " + region + " too"
	}
	if slices.ContainsFunc(d, func(d state.Deleted) bool { return d.Tombstone.Kind == state.KindService }) {
		return ""
	}
	s.Raft.Read(func(st *state.State) {
		for _, entry := range st.Audit(0) {
			if entry.Action == state.ActionRestore && entry.Time.UnixNano() > d[0].At {
				warning = "this region was restored after the deletion, so " + afterRestore
			}
		}
	})
	return warning
}

// undoing returns the request that undoes a deletion, and the objects that it leaves out.
func (o *Service) undoing(d deletion, r *kindspb.UndeleteRequest) (_ *kindspb.ChangeRequest, skipped []*kindspb.Change, err error) {
	request := &kindspb.ChangeRequest{DryRun: r.GetDryRun(), Force: r.GetForce()}
	// Of two conflicting routes or policies the older one wins, so they are written in their former order.
	slices.SortStableFunc(d, func(a, b state.Deleted) int {
		return cmp.Compare(a.Removed.Object.Version.HLC, b.Removed.Object.Version.HLC)
	})
	var lacking []string
	for _, deleted := range d {
		object := o.objectOf(deleted.Tombstone.ObjectKey)
		removed := &deleted.Removed.Object
		skip := func(why string) {
			skipped = append(skipped, &kindspb.Change{
				Kind: object.Kind.Name, Name: object.Name, Cluster: object.Cluster, Action: "skipped", Warnings: []string{why},
			})
		}
		elsewhere := o.Store().Catalog.Object(deleted.Tombstone.ObjectKey) // the region may not have adopted it yet
		exists := deleted.Exists || elsewhere != nil && !elsewhere.Deleted && elsewhere.Version.Compare(deleted.Newest) > 0
		if exists {
			skip("it exists again")
			continue
		}
		if deleted.WrittenSince {
			skip("it was written and deleted again since; undo that deletion instead")
			continue
		}
		if r.GetLimit() > 0 && len(request.Objects) == int(r.GetLimit()) {
			skip("it exceeds --limit; repeat the command")
			continue
		}
		if object.Spec = o.specOf(object.Kind, removed); object.Spec == nil {
			lacking = append(lacking, object.String())
			skip("the history of this region lacks its last version")
			continue
		}
		// Neither an injected fault nor a rollout may begin again.
		if object, err = object.Exported(time.Unix(0, removed.Version.HLC), unknownPhase); err != nil {
			return nil, nil, apierror.Invalid("%s: %v", object, err)
		}
		request.Objects = append(request.Objects, &kindspb.Object{
			Kind: object.Kind.Name, Name: object.Name, Cluster: object.Cluster, Spec: object.Spec, Status: &kindspb.Status{Reason: object.Ended},
		})
	}
	if len(lacking) > 0 && !r.GetForce() {
		return nil, nil, apierror.Unmet("NEEDS_FORCE", "nothing was changed: the history of region %s lacks the last version of %s; "+
			"run the command in another region (the deletion was made in %s), or pass --force to bring back only the other objects",
			o.Store().Self.Region, brief.List(lacking, maxNamed), d[0].Tombstone.Version.Region)
	}
	return request, skipped, nil
}

// keepNewer makes the commands of an undelete fail if one of their objects is written between the plan and the commit.
func (b changeBatch) keepNewer() {
	for _, cmd := range b.commands {
		switch cmd := cmd.(type) {
		case *state.PutSets:
			cmd.OnlyNew = true
		case *state.PutObject:
			if tombstone, ok := b.tombstones[cmd.ObjectKey]; ok {
				cmd.Seen = &tombstone
			}
		}
	}
}
