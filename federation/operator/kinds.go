package operator

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/hide"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/traffic"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// objectsServer serves the Objects service. It runs every change twice: first on a server that
// only records its writes, which runs all checks and yields the diff, and then on the real one.
type objectsServer struct {
	kindspb.UnimplementedObjectsServer
	server      *Server
	kinds       kinds.Registry
	requireRole func(context.Context, catalog.Role) error
}

// Objects returns the service behind "federator apply", "get" and "delete". requireRole returns an
// error unless the caller has the role.
func (s *Server) Objects(registry kinds.Registry, requireRole func(context.Context, catalog.Role) error) kindspb.ObjectsServer {
	return &objectsServer{server: s, kinds: registry, requireRole: requireRole}
}

// objectChange is one object of a request, and what the request does to it.
type objectChange struct {
	kinds.Object
	origin   string
	action   string
	before   []byte
	after    []byte
	warnings []string
}

// label names the object in messages.
func (c *objectChange) label() string {
	if c.origin == "" {
		return c.String()
	}
	return fmt.Sprintf("%.300s: %s", c.origin, c.Object)
}

// changeBatch holds the changes of one kind.
type changeBatch struct {
	kind    *kinds.Kind
	handler kindHandler
	changes []*objectChange
}

// reworded returns a gRPC error with the code and reason of err, and with a new message. The last
// verb of the format receives the message of err.
func reworded(err error, format string, args ...any) error {
	err = refused(err)
	s := status.Convert(err)
	return rpc.Error(s.Code(), rpc.Reason(err), fmt.Sprintf(format, append(args, s.Message())...))
}

// Apply implements [kindspb.ObjectsServer].
func (o *objectsServer) Apply(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	batches, err := o.accept(ctx, r, true)
	if err != nil {
		return nil, err
	}
	writtenServices := map[string]bool{}
	for _, b := range batches {
		if err := o.planApply(ctx, b, r, writtenServices); err != nil {
			return nil, err
		}
	}
	response, err := o.commit(batches, r, func(b changeBatch, changed []*objectChange) error {
		if err := o.confirmUnchanged(ctx, b); err != nil || len(changed) == 0 {
			return err
		}
		return b.write(ctx, o.server, changed, r)
	})
	if err == nil {
		o.addStatusWarnings(ctx, batches, response, r.GetDryRun())
	}
	return response, err
}

// Delete implements [kindspb.ObjectsServer].
func (o *objectsServer) Delete(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	batches, err := o.accept(ctx, r, false)
	if err != nil {
		return nil, err
	}
	slices.Reverse(batches)
	for i := range batches {
		if err := o.planDelete(ctx, &batches[i], r); err != nil {
			return nil, err
		}
	}
	lost := o.server.lostTargetWarnings(batches)
	response, err := o.commit(batches, r, func(b changeBatch, changed []*objectChange) error {
		return b.handler.delete(ctx, o.server, changed, r)
	})
	for _, change := range response.GetChanges() {
		change.Warnings = append(change.Warnings, lost[ingressKey(traffic.Kind(change.GetKind()), change.GetName())]...)
	}
	return response, err
}

// kind returns a kind that this replica serves.
func (o *objectsServer) kind(name string) (*kinds.Kind, error) {
	if k := o.kinds.Named(name); k != nil {
		return k, nil
	}
	return nil, unmet("UNKNOWN_KIND", "replica %s does not support the kind %.100q; upgrade it to the version of this command", o.server.Self.Name, name)
}

// accept checks the roles, limits and specs of a request, and groups its objects by kind. It then
// waits until this replica has every change that its region has acknowledged.
func (o *objectsServer) accept(ctx context.Context, r *kindspb.ChangeRequest, withSpecs bool) (batches []changeBatch, err error) {
	if n := len(r.GetObjects()); n == 0 || n > kinds.MaxObjects {
		return nil, invalid("expected 1 to %d objects, found %d", kinds.MaxObjects, n)
	}
	byKind, seen := map[*kinds.Kind][]*objectChange{}, map[*kinds.Kind]map[objectID]bool{}
	for _, given := range r.GetObjects() {
		k, err := o.kind(given.GetKind())
		if err != nil {
			return nil, err
		}
		c := &objectChange{Object: kinds.Object{Kind: k, Name: fmt.Sprintf("%.300s", given.GetName())}, origin: given.GetOrigin()}
		c.Ended = given.GetStatus().GetReason()
		err = o.requireRole(ctx, k.Role)
		if err == nil && k.PerCluster {
			c.Cluster, err = o.server.cluster(given.GetCluster())
		}
		if err != nil {
			return nil, reworded(err, "%s: %s", c.label())
		}
		if withSpecs {
			if bytes.Contains(given.GetSpec(), []byte(`"`+hide.Mark+`"`)) {
				return nil, invalid("%s: it has the value %s, which a viewer gets instead of the real one; write that value", c.label(), hide.Mark)
			}
			if c.Spec, err = k.Check(c.Name, given.GetSpec()); err != nil {
				return nil, invalid("%s: %v", c.label(), err)
			}
			if err := o.server.refuseRouteDuringRollout(c); err != nil {
				return nil, err
			}
		}
		if seen[k] == nil {
			seen[k] = map[objectID]bool{}
		}
		if seen[k][c.id()] {
			return nil, invalid("%s is given twice", c.label())
		}
		seen[k][c.id()], byKind[k] = true, append(byKind[k], c)
	}
	for _, k := range o.kinds {
		if len(byKind[k]) > 0 {
			batches = append(batches, changeBatch{k, handlerOf(k), byKind[k]})
		}
	}
	return batches, o.server.catchUp(ctx, r.GetDryRun())
}

// write checks that all replicas support the kind, raises the region's protocol if the kind
// requires it, and applies the changes.
func (b changeBatch) write(ctx context.Context, s *Server, changes []*objectChange, r *kindspb.ChangeRequest) error {
	needed, demanding := b.kind.Protocol, changes[0]
	for _, c := range changes {
		if p := b.kind.StoredAs.ProtocolFor(c.Spec); p > needed {
			needed, demanding = p, c
		}
	}
	if err := s.Known.RequireProtocol(needed); err != nil {
		return unmet("OLD_REPLICAS", "%s: %v", demanding.label(), err)
	}
	var protocol int
	s.Raft.Read(func(st *state.State) { protocol = st.About().Protocol })
	if protocol < needed {
		if _, err := s.propose(ctx, &state.RaiseProtocol{Protocol: needed}); err != nil {
			return reworded(err, "%s: %s", changes[0].label())
		}
	}
	return b.handler.apply(ctx, s, changes, r)
}

// planApply runs the checks of a batch and decides the action for each object. writtenServices
// collects the names of the services that the request creates or changes.
func (o *objectsServer) planApply(ctx context.Context, b changeBatch, r *kindspb.ChangeRequest, writtenServices map[string]bool) error {
	// A policy cannot be checked against a service that the same request has yet to write.
	isDeferred := func(c *objectChange) bool { return b.handler.needsService && writtenServices[c.Name] }
	dry, recorded := o.server.dryRun()
	if now := slices.DeleteFunc(slices.Clone(b.changes), isDeferred); len(now) > 0 {
		if err := b.write(ctx, dry, now, r); err != nil {
			return err
		}
	}
	current, planned := b.index(o.server, b.current(o.server)), b.index(o.server, recorded.storedObjects)
	for _, c := range b.changes {
		old, exists := current[c.id()]
		next, written := planned[c.id()]
		if isDeferred(c) {
			next, written = listedObject{spec: c.Spec}, true
			c.warnings = []string{"it is checked against its service only after the service has been written"}
		}
		c.before, c.after = old.spec, next.spec
		switch same := bytes.Equal(old.spec, next.spec) && bytes.Equal(old.derived, next.derived); {
		case !written || exists && same:
			c.action, c.before, c.after = "unchanged", nil, nil
		case exists:
			c.action = "changed"
		default:
			c.action = "created"
		}
		if b.kind.Name == kinds.KindStaticService && c.action != "unchanged" {
			writtenServices[c.Name] = true
		}
	}
	return nil
}

// confirmUnchanged makes the region adopt the versions that the plan compared with, so that
// "unchanged" is as durable as a write.
func (o *objectsServer) confirmUnchanged(ctx context.Context, b changeBatch) error {
	for _, c := range b.changes {
		if c.action == "unchanged" {
			if err := o.server.follow(ctx, o.server.unseen(c.key())); err != nil {
				return err
			}
		}
	}
	return nil
}

// planDelete runs the checks of a batch, and drops missing objects if the request allows that.
func (o *objectsServer) planDelete(ctx context.Context, b *changeBatch, r *kindspb.ChangeRequest) error {
	all := b.handler.list(o.server, b.kind, o.server.storedObjects(o.server.objects()))
	current := indexObjects(all)
	var existing []*objectChange
	for _, c := range b.changes {
		if old, exists := current[c.id()]; exists {
			c.action, c.before = "deleted", old.spec
			existing = append(existing, c)
		} else if !r.GetIgnoreNotFound() {
			return objectNotFound(b.kind, c.id(), all)
		}
	}
	b.changes = existing
	dry, _ := o.server.dryRun()
	return b.handler.delete(ctx, dry, existing, r)
}

// commit writes the planned changes, unless the request is a dry run, and reports them.
func (o *objectsServer) commit(batches []changeBatch, r *kindspb.ChangeRequest, write func(changeBatch, []*objectChange) error) (*kindspb.ChangeResponse, error) {
	out := &kindspb.ChangeResponse{}
	var done []string
	for _, b := range batches {
		changed := slices.DeleteFunc(slices.Clone(b.changes), func(c *objectChange) bool { return c.action == "unchanged" })
		if !r.GetDryRun() {
			if err := write(b, changed); err != nil {
				return nil, partlyWritten(err, done, len(changed))
			}
		}
		for _, c := range changed {
			done = append(done, c.String())
		}
		for _, c := range b.changes {
			change := &kindspb.Change{Kind: b.kind.Name, Name: c.Name, Cluster: c.Cluster, Action: c.action, Warnings: c.warnings}
			if r.GetDryRun() {
				change.Before, change.After = c.before, c.after
			}
			out.Changes = append(out.Changes, change)
		}
	}
	return out, nil
}

// partlyWritten adds to the error of a write what the request had changed before it.
func partlyWritten(err error, done []string, inFailedBatch int) error {
	const most = 10
	if inFailedBatch > 1 {
		done = append([]string{"possibly other objects of the same kind"}, done...)
	}
	if len(done) == 0 {
		return err
	}
	return reworded(err, "%[2]s\nAlready changed: %[1]s. Fix the cause and repeat the command", brief.List(done, most))
}

// List implements [kindspb.ObjectsServer].
func (o *objectsServer) List(ctx context.Context, r *kindspb.ListRequest) (*kindspb.ListResponse, error) {
	k, err := o.kind(r.GetKind())
	if err != nil {
		return nil, err
	}
	wanted := objectID{name: r.GetName()}
	if k.PerCluster && r.GetCluster() != "" {
		if wanted.cluster, err = o.server.cluster(r.GetCluster()); err != nil {
			return nil, err
		}
	}
	objects, err := o.server.objectsAs(ctx, r.GetConsistent())
	if err != nil {
		return nil, err
	}
	all := handlerOf(k).list(o.server, k, o.server.storedObjects(objects))
	reports := o.server.ingressReports(k)
	if r.GetFromClusters() {
		all = withIngressObjects(append(all, listFromClusters(k, objects)...), reports)
	}
	statuses := o.server.statusesOf(k, reports)
	matching := slices.DeleteFunc(slices.Clone(all), func(l listedObject) bool {
		return wanted.name != "" && l.name != wanted.name || wanted.cluster != "" && l.cluster != wanted.cluster
	})
	if wanted.name != "" && len(matching) == 0 {
		return nil, objectNotFound(k, wanted, all)
	}
	page, next, err := list(&pb.Page{After: r.GetAfter()}, matching, func(l listedObject) string { return l.cluster + " " + l.name }, func(l listedObject) *kindspb.Object {
		out := &kindspb.Object{Kind: k.Name, Name: l.name, Cluster: l.cluster, Spec: l.spec, Status: statuses[l.objectID]}
		if l.stored != nil {
			m := metaOf(l.stored)
			out.Revision = &kindspb.Revision{Generation: m.GetGeneration(), Written: m.GetWritten(), Region: m.GetRegion(), Actor: m.GetActor()}
		}
		return out
	})
	return &kindspb.ListResponse{Objects: page, NextPage: next}, err
}

func objectNotFound(k *kinds.Kind, id objectID, all []listedObject) error {
	where := ""
	if id.cluster != "" {
		where = " in cluster " + id.cluster
	}
	hint := "list them with: federator get " + k.Plural
	// The most likely mistake is a name without its namespace.
	if i := slices.IndexFunc(all, func(l listedObject) bool { return strings.HasSuffix(l.name, "/"+id.name) }); i >= 0 {
		hint = "did you mean " + all[i].name + "?"
	}
	return rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("%.300s does not exist%s; %s", k.Ref(id.name), where, hint))
}
