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
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/hide"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// objectsServer serves the Objects service. It runs each change on a server that only records its
// writes, which runs all checks and yields the diff. It then commits those writes; see kinds_commit.go.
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
	// commands are the writes that the changes need.
	commands []state.Command
}

// changed returns the changes that write something.
func (b changeBatch) changed() []*objectChange {
	return slices.DeleteFunc(slices.Clone(b.changes), func(c *objectChange) bool { return c.action == "unchanged" })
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
	recorder := newWriteRecorder(o.server)
	for i := range batches {
		if err := o.planApply(ctx, &batches[i], r, recorder, anyWrites(batches[:i])); err != nil {
			return nil, err
		}
	}
	response, err := o.commit(ctx, batches, r)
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
	recorder := newWriteRecorder(o.server)
	for i := range batches {
		if err := o.planDelete(ctx, &batches[i], r, recorder, anyWrites(batches[:i])); err != nil {
			return nil, err
		}
	}
	lost := o.server.lostTargetWarnings(batches)
	response, err := o.commit(ctx, batches, r)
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
			batches = append(batches, changeBatch{kind: k, handler: handlerOf(k), changes: byKind[k]})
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

func anyWrites(batches []changeBatch) bool {
	return slices.ContainsFunc(batches, func(b changeBatch) bool { return len(b.commands) > 0 })
}

// planApply runs the checks of a batch, and decides the action for each object and the commands.
// afterWrites is true if the request changes objects of earlier kinds.
func (o *objectsServer) planApply(ctx context.Context, b *changeBatch, r *kindspb.ChangeRequest, recorded *writeRecorder, afterWrites bool) error {
	severalMTLS := b.kind.Name == string(access.MTLSPolicy) && len(b.changes) > 1
	dry, err := recorded.server(afterWrites && b.handler.readsCatalog || severalMTLS)
	if err != nil {
		return err
	}
	if err := b.write(ctx, dry, b.changes, r); err != nil {
		return err
	}
	unchanged := map[catalog.ObjectKey]bool{}
	current, planned := b.index(o.server, b.current(o.server)), b.index(o.server, recorded.storedObjects)
	for _, c := range b.changes {
		old, exists := current[c.id()]
		next, written := planned[c.id()]
		c.before, c.after = old.spec, next.spec
		switch same := bytes.Equal(old.spec, next.spec) && bytes.Equal(old.derived, next.derived); {
		case !written || exists && same:
			c.action, c.before, c.after = "unchanged", nil, nil
			unchanged[c.key()] = true
		case exists:
			c.action = "changed"
		default:
			c.action = "created"
		}
	}
	if len(b.changed()) > 0 && !b.handler.startsWork {
		b.commands = slices.DeleteFunc(recorded.commands, func(cmd state.Command) bool {
			put, isObject := cmd.(*state.PutObject)
			return isObject && unchanged[put.ObjectKey]
		})
	}
	return nil
}

// planDelete runs the checks of a batch, and drops missing objects if the request allows that.
func (o *objectsServer) planDelete(ctx context.Context, b *changeBatch, r *kindspb.ChangeRequest, recorded *writeRecorder, afterWrites bool) error {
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
	dry, err := recorded.server(afterWrites && b.kind.Name == kinds.KindExportRule) // the exports may go too
	if err != nil {
		return err
	}
	err = b.handler.delete(ctx, dry, existing, r)
	b.commands = recorded.commands
	return err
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
	objects, err := o.server.store().AllAs(ctx, r.GetConsistent())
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
