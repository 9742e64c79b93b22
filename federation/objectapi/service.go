package objectapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
)

// Service serves "federator apply", "get" and "delete". It runs each change on a store that only records its writes,
// which runs all checks and yields the diff. It then commits those writes.
type Service struct {
	kindspb.UnimplementedObjectsServer
	Store    func() *Store
	Kinds    kinds.Registry
	Features []Feature
	// RequireRole returns an error unless the caller has the role.
	RequireRole func(context.Context, catalog.Role) error

	unfinished atomic.Pointer[unfinishedListing]
}

// changeBatch holds the changes of one kind.
type changeBatch struct {
	kind    *kinds.Kind
	handler Handler
	changes []*Change
	// commands are the writes that the changes need.
	commands []state.Command
	// tombstones is set for an undelete. It has the only versions that the batch may overwrite.
	tombstones map[catalog.ObjectKey]catalog.ObjectVersion
}

// changed returns the changes that write something.
func (b changeBatch) changed() []*Change {
	return slices.DeleteFunc(slices.Clone(b.changes), (*Change).Unchanged)
}

// reworded returns a gRPC error with the code and reason of err, and with a new message. The last
// verb of the format receives the message of err.
func reworded(err error, format string, args ...any) error {
	err = apierror.Refused(err)
	s := status.Convert(err)
	return rpc.Error(s.Code(), rpc.Reason(err), fmt.Sprintf(format, append(args, s.Message())...))
}

// Apply implements [kindspb.ObjectsServer].
func (o *Service) Apply(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	applied, err := o.accept(ctx, r, true)
	if err != nil {
		return nil, err
	}
	return o.change(ctx, r, applied, nil)
}

// Delete implements [kindspb.ObjectsServer].
func (o *Service) Delete(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	deleted, err := o.accept(ctx, r, false)
	if err != nil {
		return nil, err
	}
	return o.change(ctx, r, nil, deleted)
}

// change applies some objects and then deletes others, as one change. Both lists are in the order of the registry.
func (o *Service) change(
	ctx context.Context, r *kindspb.ChangeRequest, applied, deleted []changeBatch,
) (*kindspb.ChangeResponse, error) {
	slices.Reverse(deleted)
	batches := slices.Concat(applied, deleted)
	recorder := newWriteRecorder(o.Store())
	for i := range batches {
		plan := o.planApply
		if i >= len(applied) {
			plan = o.planDelete
		}
		if err := plan(ctx, &batches[i], r, recorder, anyWrites(batches[:i])); err != nil {
			return nil, err
		}
		if batches[i].tombstones != nil {
			batches[i].keepNewer()
		}
	}
	outcome := Outcome{
		Store:    o.Store(),
		Changes:  changesOf(batches[:len(applied)]),
		Deleted:  changesOf(batches[len(applied):]),
		DryRun:   r.GetDryRun(),
		Force:    r.GetForce(),
		recorder: recorder,
	}
	for _, f := range o.Features {
		if f.Planned != nil && len(applied) > 0 {
			if err := f.Planned(outcome); err != nil {
				return nil, err
			}
		}
		if f.Deleting != nil && len(deleted) > 0 {
			f.Deleting(outcome.Deleted)
		}
	}
	preview, err := o.review(ctx, batches, r)
	if err != nil {
		return nil, err
	}
	if err := o.commit(ctx, batches, r); err != nil {
		return nil, err
	}
	for _, f := range o.Features {
		if f.Applied != nil && len(applied) > 0 {
			f.Applied(ctx, outcome)
		}
	}
	o.Store().warnOfClusterCopies(changesOf(batches))
	report := reportOf(batches, preview, r.GetDryRun())
	if !r.GetDryRun() {
		report.Deletions = o.deletionIDs(outcome.Deleted)
	}
	return report, nil
}

func changesOf(batches []changeBatch) (all []*Change) {
	for _, b := range batches {
		all = append(all, b.changes...)
	}
	return all
}

// kind returns a kind that this replica serves.
func (o *Service) kind(name string) (*kinds.Kind, error) {
	if k := o.Kinds.Named(name); k != nil {
		return k, nil
	}
	return nil, apierror.Unmet("UNKNOWN_KIND", "replica %s does not support the kind %.100q; upgrade it to the version of this command",
		o.Store().Self.Name, name)
}

// accept checks the roles, limits and specs of a request, and groups its objects by kind. It then
// waits until this replica has every change that its region has acknowledged.
func (o *Service) accept(ctx context.Context, r *kindspb.ChangeRequest, withSpecs bool) ([]changeBatch, error) {
	if n := len(r.GetObjects()); n == 0 || n > kinds.MaxObjects {
		return nil, apierror.Invalid("expected 1 to %d objects, found %d", kinds.MaxObjects, n)
	}
	return o.acceptAny(ctx, r, withSpecs)
}

// acceptAny is accept for any number of objects. One prune can delete more than one request may name.
func (o *Service) acceptAny(ctx context.Context, r *kindspb.ChangeRequest, withSpecs bool) (batches []changeBatch, err error) {
	byKind := map[*kinds.Kind][]*Change{}
	seen := map[*kinds.Kind]map[ID]bool{}
	for _, given := range r.GetObjects() {
		k, err := o.kind(given.GetKind())
		if err != nil {
			return nil, err
		}
		c := &Change{Object: kinds.Object{Kind: k, Name: fmt.Sprintf("%.300s", given.GetName())}, origin: given.GetOrigin()}
		c.Ended = given.GetStatus().GetReason()
		err = o.RequireRole(ctx, k.Role)
		if err == nil && k.PerCluster {
			c.Cluster, err = o.Store().Cluster(given.GetCluster())
		}
		if err != nil {
			return nil, c.Labeled(err)
		}
		if withSpecs {
			if bytes.Contains(given.GetSpec(), []byte(`"`+hide.Mark+`"`)) {
				return nil, apierror.Invalid("%s: it has the value %s, which a viewer gets instead of the real one; write that value",
					c.Label(), hide.Mark)
			}
			if c.Spec, err = k.Check(c.Name, given.GetSpec()); err != nil {
				return nil, apierror.Invalid("%s: %v", c.Label(), err)
			}
			if err := o.admit(c); err != nil {
				return nil, err
			}
		}
		if seen[k] == nil {
			seen[k] = map[ID]bool{}
		}
		if seen[k][c.id()] {
			return nil, apierror.Invalid("%s is given twice", c.Label())
		}
		seen[k][c.id()] = true
		byKind[k] = append(byKind[k], c)
	}
	for _, k := range o.Kinds {
		if len(byKind[k]) > 0 {
			batches = append(batches, changeBatch{kind: k, handler: o.handlerOf(k), changes: byKind[k]})
		}
	}
	return batches, o.Store().CatchUp(ctx, r.GetDryRun())
}

func (o *Service) admit(c *Change) error {
	for _, f := range o.Features {
		if f.Admit == nil {
			continue
		}
		if err := f.Admit(o.Store(), c); err != nil {
			return err
		}
	}
	return nil
}

// write checks that all replicas support the kind, raises the region's protocol if the kind
// requires it, and applies the changes.
func (b changeBatch) write(ctx context.Context, s *Store, changes []*Change, r *kindspb.ChangeRequest) error {
	needed := b.kind.Protocol
	demanding := changes[0]
	for _, c := range changes {
		if p := b.kind.StoredAs.ProtocolFor(c.Spec); p > needed {
			needed, demanding = p, c
		}
	}
	if err := s.Known.RequireProtocol(needed); err != nil {
		return apierror.Unmet("OLD_REPLICAS", "%s: %v", demanding.Label(), err)
	}
	if s.About().Protocol < needed {
		if _, err := s.Propose(ctx, &state.RaiseProtocol{Protocol: needed}); err != nil {
			return changes[0].Labeled(err)
		}
	}
	if !b.handler.InTurn {
		return b.handler.Apply(ctx, s, changes, r)
	}
	for i, c := range changes {
		if err := s.recorder().updatePreview(); err != nil {
			return c.Labeled(err)
		}
		if err := b.handler.Apply(ctx, s, changes[i:i+1], r); err != nil {
			return err
		}
	}
	return nil
}

func anyWrites(batches []changeBatch) bool {
	return slices.ContainsFunc(batches, func(b changeBatch) bool { return len(b.commands) > 0 })
}

// planApply runs the checks of a batch, and decides the action for each object and the commands.
// afterWrites is true if the request changes objects of earlier kinds.
func (o *Service) planApply(
	ctx context.Context, b *changeBatch, r *kindspb.ChangeRequest, recorded *writeRecorder, afterWrites bool,
) error {
	dry, err := recorded.store(afterWrites && b.handler.readsCatalog || b.handler.InTurn && len(b.changes) > 1)
	if err != nil {
		return err
	}
	if err := b.write(ctx, dry, b.changes, r); err != nil {
		return err
	}
	unchanged := map[catalog.ObjectKey]bool{}
	current := indexObjects(b.handler.List(o.Store(), b.kind, b.current(o.Store())))
	planned := indexObjects(b.handler.List(o.Store(), b.kind, recorded.written))
	for _, c := range b.changes {
		old, exists := current[c.id()]
		next, written := planned[c.id()]
		c.before, c.after = old.Spec, next.Spec
		switch same := bytes.Equal(old.Spec, next.Spec) && bytes.Equal(old.Derived, next.Derived); {
		case !written || exists && same:
			c.action = "unchanged"
			c.before, c.after = nil, nil
			unchanged[c.Key()] = true
		case exists:
			c.action = "changed"
		default:
			c.action = "created"
		}
	}
	if len(b.changed()) > 0 && !b.handler.StartsWork {
		b.commands = slices.DeleteFunc(recorded.commands, func(cmd state.Command) bool {
			put, isObject := cmd.(*state.PutObject)
			return isObject && unchanged[put.ObjectKey]
		})
	}
	return nil
}

// planDelete runs the checks of a batch, and drops missing objects if the request allows that.
func (o *Service) planDelete(
	ctx context.Context, b *changeBatch, r *kindspb.ChangeRequest, recorded *writeRecorder, afterWrites bool,
) error {
	current := indexObjects(b.handler.List(o.Store(), b.kind, b.current(o.Store())))
	var existing []*Change
	for _, c := range b.changes {
		if old, exists := current[c.id()]; exists {
			c.action = "deleted"
			c.before = old.Spec
			existing = append(existing, c)
		} else if !r.GetIgnoreNotFound() {
			return cmp.Or(o.Store().onlyInClusters(c), objectNotFound(b.kind, c.id(), b.all(o.Store())))
		}
	}
	b.changes = existing
	dry, err := recorded.store(afterWrites && b.handler.DeleteReadsCatalog)
	if err != nil {
		return err
	}
	err = b.handler.Delete(ctx, dry, existing, r)
	b.commands = recorded.commands
	return err
}
