package operator

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/provenance"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/kinds/objectapi"
	"github.com/federator/federator/peering/pb"
)

func (s *Server) callers() provenance.Callers {
	return provenance.Callers{Replica: s.Self.Name, Tracker: s.Provenance}
}

// store returns the region's state, for changes in the caller's name.
func (s *Server) store() *objectapi.Store {
	return &objectapi.Store{
		Self:        s.Self,
		TrustDomain: s.TrustDomain,
		Started:     s.Started,
		Now:         s.Now,
		Catalog:     s.Catalog,
		Known:       s.Known,
		Raft:        s.Raft,
		Proposer:    s.Proposer,
		Meta:        s.callers().Meta,
	}
}

func (s *Server) actor(ctx context.Context) string { return s.callers().Actor(ctx) }

func (s *Server) origin(ctx context.Context) string { return s.callers().Origin(ctx) }

func (s *Server) meta(ctx context.Context) state.Meta { return s.callers().Meta(ctx) }

func (s *Server) propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	return s.store().Propose(ctx, cmd)
}

func (s *Server) catchUp(ctx context.Context, dryRun bool) error {
	return s.store().CatchUp(ctx, dryRun)
}

func (s *Server) note(ctx context.Context, action, target, detail string) (state.Result, error) {
	return s.store().Note(ctx, action, target, detail)
}

func (s *Server) objects() []*catalog.Object { return s.store().All() }

func (s *Server) object(kind catalog.ObjectKind, name string) (*catalog.Object, error) {
	return s.store().Get(kind, name)
}

func (s *Server) write(ctx context.Context, key catalog.ObjectKey, spec any) (*catalog.Object, error) {
	return s.store().Write(ctx, key, spec)
}

func living(all []*catalog.Object, kind catalog.ObjectKind) []*catalog.Object {
	return objectapi.Living(all, kind)
}

func objectName(o *catalog.Object) string { return o.Name }

func metaOf(o *catalog.Object) *pb.ObjectMeta { return objectapi.MetaOf(o) }

func list[S any, T proto.Message](page *pb.Page, all []S, name func(S) string, entry func(S) T) ([]T, string, error) {
	return objectapi.Page(page, all, name, entry)
}

func itself[T proto.Message](entry T) T { return entry }
