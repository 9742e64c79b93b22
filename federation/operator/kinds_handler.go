package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/machine/maintenancerun"
	"github.com/federator/federator/internal/rollout"
)

// kindHandler reads and writes the objects of one kind.
type kindHandler struct {
	// apply and delete must write only through the server that they are given, which may be that of a
	// dry run. They set the warnings of the changes.
	apply, delete changeFunc
	// list returns the objects of the kind in a stable order.
	list func(*Server, *kinds.Kind, storedObjects) []listedObject
	// byKey is true if list makes each object from the replicated object of its name alone.
	byKey bool
	// readsCatalog is true if the checks of apply depend on objects of earlier kinds.
	readsCatalog bool
	// startsWork is true if apply does more than write records. It runs again after the other kinds are committed.
	startsWork bool
}

type changeFunc func(context.Context, *Server, []*objectChange, *kindspb.ChangeRequest) error

// handlerOf returns the handler of a kind. By default the spec is stored as a replicated object.
// A kind that also has RPCs of its own is written through them, so that both share their checks.
func handlerOf(k *kinds.Kind) kindHandler {
	h := releasedHandler(k.Name)
	if k.StoredAs == catalog.KindAccessPolicy {
		h.apply = applyAccessPolicies
	}
	switch k.Name {
	case rollout.KindActiveBackend:
		h = activeBackendHandler()
	case maintenancerun.KindName:
		h = kindHandler{apply: applyMaintenance, delete: deleteMaintenance}
	case string(external.Kind):
		h.apply = applyExternalServices
	case rollout.KindRollout:
		h.apply = exceptEnded(h.apply)
		h.startsWork = true
	}
	h.readsCatalog = h.apply != nil && !h.startsWork
	if h.apply == nil {
		h.apply = oneByOne(func(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
			_, err := s.write(ctx, c.key(), c.Spec)
			return err
		})
	}
	if h.delete == nil {
		h.delete = oneByOne(func(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
			_, err := s.write(ctx, c.key(), nil)
			return err
		})
	}
	if h.list == nil {
		h.list, h.byKey = listConverted(func(o *catalog.Object) any { return o.Spec }), true
	}
	return h
}

// oneByOne makes a [changeFunc] from a function that changes one object.
func oneByOne(change func(context.Context, *Server, *objectChange, *kindspb.ChangeRequest) error) changeFunc {
	return func(ctx context.Context, s *Server, changes []*objectChange, r *kindspb.ChangeRequest) error {
		for _, c := range changes {
			c.warnings = nil
			if err := change(ctx, s, c, r); err != nil {
				return reworded(err, "%s: %s", c.label())
			}
		}
		return nil
	}
}

// withSpec is [oneByOne] for a function that takes the decoded spec.
func withSpec[T any](change func(context.Context, *Server, *objectChange, T, *kindspb.ChangeRequest) error) changeFunc {
	return oneByOne(func(ctx context.Context, s *Server, c *objectChange, r *kindspb.ChangeRequest) error {
		var spec T
		if err := json.Unmarshal(c.Spec, &spec); err != nil {
			return err
		}
		return change(ctx, s, c, spec, r)
	})
}

// storedObjects is the state from which objects are listed.
type storedObjects struct {
	objects []*catalog.Object
	sets    []*catalog.EndpointSet
}

func (s *Server) storedObjects(objects []*catalog.Object) storedObjects {
	out := storedObjects{objects: objects}
	s.Raft.Read(func(st *state.State) { out.sets = st.Sets() })
	return out
}

// objectID identifies an object among those of its kind.
type objectID struct{ cluster, name string }

func (id objectID) compare(other objectID) int {
	return cmp.Or(cmp.Compare(id.cluster, other.cluster), cmp.Compare(id.name, other.name))
}

func (c *objectChange) id() objectID { return objectID{c.Cluster, c.Name} }

func (c *objectChange) key() catalog.ObjectKey {
	return catalog.ObjectKey{Kind: c.Kind.StoredAs, Name: c.Name}
}

// listedObject is an object as "federator get" shows it.
type listedObject struct {
	objectID
	spec []byte
	// derived is stored data that the spec does not show, and that applying the spec refreshes.
	derived []byte
	// stored is nil if the kind is not stored as a replicated object.
	stored *catalog.Object
}

// encodeSpec returns nil if a spec has no JSON encoding, which the client then reports.
func encodeSpec(spec any) []byte {
	data, _ := json.Marshal(spec)
	return data
}

// listConverted lists replicated objects. convert returns the spec of one, or nil to leave it out.
func listConverted(convert func(*catalog.Object) any) func(*Server, *kinds.Kind, storedObjects) []listedObject {
	return func(_ *Server, k *kinds.Kind, from storedObjects) (out []listedObject) {
		for _, o := range living(from.objects, k.StoredAs) {
			if spec := convert(o); spec != nil {
				out = append(out, listedObject{objectID: objectID{name: o.Name}, spec: encodeSpec(spec), stored: o})
			}
		}
		slices.SortFunc(out, func(a, b listedObject) int { return a.compare(b.objectID) })
		return out
	}
}

// current returns as much of the state as the batch is compared with. For most kinds, that does not grow with the
// number of other objects.
func (b changeBatch) current(s *Server) (out storedObjects) {
	if !b.handler.byKey {
		return s.storedObjects(s.objects())
	}
	for _, c := range b.changes {
		best := s.Catalog.Object(c.key())
		s.Raft.Read(func(st *state.State) {
			if own := st.Object(c.key()); own != nil && (best == nil || own.Version.Compare(best.Version) > 0) {
				best = own
			}
		})
		if best != nil {
			out.objects = append(out.objects, best)
		}
	}
	return out
}

func (b changeBatch) index(s *Server, from storedObjects) map[objectID]listedObject {
	return indexObjects(b.handler.list(s, b.kind, from))
}

func indexObjects(all []listedObject) map[objectID]listedObject {
	out := make(map[objectID]listedObject, len(all))
	for _, l := range all {
		out[l.objectID] = l
	}
	return out
}
