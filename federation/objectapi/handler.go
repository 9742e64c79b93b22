package objectapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds"
)

// Feature is what a feature adds to the [Service]. Each field is optional.
type Feature struct {
	// Handlers has those of its kinds, by name. A kind without one is stored as a replicated object.
	Handlers map[string]Handler
	// Admit may refuse a valid object of any kind.
	Admit func(*Store, *Change) error
	// Planned may refuse a request for the state that it leads to. Nothing is written yet.
	Planned func(Outcome) error
	// Review predicts the effect of a request, or refuses it. Only one feature has it.
	Review func(context.Context, Plan) (*kindspb.Preview, error)
	// Applied adds warnings once a request is written, or its dry run is planned.
	Applied func(context.Context, Outcome)
	// Deleting adds warnings before the objects of a request are deleted.
	Deleting func([]*Change)
	// Listed completes the listing of any kind.
	Listed func(*Store, *Listing)
}

// Handler reads and writes the objects of one kind. Each field is optional.
type Handler struct {
	// Apply and Delete must write only through the store that they are given, which usually only records the writes.
	// They set the warnings of the changes. A kind that also has RPCs of its own is written through them, so that both
	// share their checks.
	Apply, Delete ChangeFunc
	// List returns the objects of the kind in a stable order.
	List func(*Store, *kinds.Kind, Stored) []Listed
	// Statuses adds what became of them.
	Statuses func(*Store, *Listing)
	// StartsWork is true if Apply does more than write records. It runs again after the other kinds are committed.
	StartsWork bool
	// InTurn gives Apply one object at a time, and a catalog that has the objects before it.
	InTurn bool
	// DeleteReadsCatalog gives Delete a catalog without the objects that the request deletes before.
	DeleteReadsCatalog bool

	// Show converts a stored spec to the one that users see. It is optional, and used only if List is nil.
	Show func(*catalog.Object) any

	// byKey is true if List makes each object from the replicated object of its name alone.
	byKey bool
	// readsCatalog is true if the checks of Apply depend on objects of earlier kinds.
	readsCatalog bool
}

// ChangeFunc applies or deletes the objects of one kind in a request.
type ChangeFunc func(context.Context, *Store, []*Change, *kindspb.ChangeRequest) error

// Change is one object of a request, and what the request does to it.
type Change struct {
	kinds.Object
	Warnings []string

	origin        string
	action        string
	before, after []byte
}

// Unchanged reports whether the request writes nothing for the object.
func (c *Change) Unchanged() bool { return c.action == "unchanged" }

// Key returns that of the replicated object.
func (c *Change) Key() catalog.ObjectKey {
	return catalog.ObjectKey{Kind: c.Kind.StoredAs, Name: c.Name}
}

func (c *Change) id() ID { return ID{c.Cluster, c.Name} }

// Label names the object in messages.
func (c *Change) Label() string {
	if c.origin == "" {
		return c.String()
	}
	return fmt.Sprintf("%.300s: %s", c.origin, c.Object)
}

// Labeled puts the label before the message of an error.
func (c *Change) Labeled(err error) error { return reworded(err, "%s: %s", c.Label()) }

// LabeledTogether is [Change.Labeled] for the error of a call that was given several objects at once.
func LabeledTogether(err error, changes []*Change) error {
	if len(changes) == 1 {
		return changes[0].Labeled(err)
	}
	return reworded(err, "%s: %s", changes[0].Kind.Plural)
}

// ProtectsNothing is the refusal of a policy that would not protect what it was written for.
func ProtectsNothing(policy, why string) error {
	return apierror.Unmet("NEEDS_FORCE", "nothing was changed: %s would not protect what it names: %s; "+
		"correct that, or pass --force to store it for later", policy, why)
}

// Outcome is a request that has been planned or applied.
type Outcome struct {
	Store *Store
	// Changes are grouped by kind, in the order of the registry.
	Changes []*Change
	// Deleted are the objects that the request deletes.
	Deleted       []*Change
	DryRun, Force bool

	recorder *writeRecorder
}

// Preview returns a copy of the catalog with the writes of a request that is only planned.
func (o Outcome) Preview() (*catalog.Catalog, error) {
	_, err := o.recorder.store(true)
	return o.recorder.preview, err
}

// handlerOf fills in the defaults of a kind's handler.
func (o *Service) handlerOf(k *kinds.Kind) (h Handler) {
	for _, f := range o.Features {
		if own, ok := f.Handlers[k.Name]; ok {
			h = own
		}
	}
	h.readsCatalog = h.Apply != nil && !h.StartsWork
	if h.Apply == nil {
		h.Apply = OneByOne(func(ctx context.Context, s *Store, c *Change, _ *kindspb.ChangeRequest) error {
			_, err := s.Write(ctx, c.Key(), c.Spec)
			return err
		})
	}
	if h.Delete == nil {
		h.Delete = OneByOne(func(ctx context.Context, s *Store, c *Change, _ *kindspb.ChangeRequest) error {
			_, err := s.Write(ctx, c.Key(), nil)
			return err
		})
	}
	if h.List == nil {
		if h.Show == nil {
			h.Show = func(o *catalog.Object) any { return o.Spec }
		}
		h.List = ListConverted(h.Show)
		h.byKey = true
	}
	return h
}

// OneByOne makes a [ChangeFunc] from a function that changes one object.
func OneByOne(change func(context.Context, *Store, *Change, *kindspb.ChangeRequest) error) ChangeFunc {
	return func(ctx context.Context, s *Store, changes []*Change, r *kindspb.ChangeRequest) error {
		for _, c := range changes {
			c.Warnings = nil
			if err := change(ctx, s, c, r); err != nil {
				return c.Labeled(err)
			}
		}
		return nil
	}
}

// WithSpec is [OneByOne] for a function that takes the decoded spec.
func WithSpec[T any](change func(context.Context, *Store, *Change, T, *kindspb.ChangeRequest) error) ChangeFunc {
	return OneByOne(func(ctx context.Context, s *Store, c *Change, r *kindspb.ChangeRequest) error {
		var spec T
		if err := json.Unmarshal(c.Spec, &spec); err != nil {
			return err
		}
		return change(ctx, s, c, spec, r)
	})
}

// WithWarnings makes a [ChangeFunc] that stores the specs as they are. warnings judges them together, by their names.
func WithWarnings(warnings func(stored []*catalog.Object, written map[string][]byte) map[string][]string) ChangeFunc {
	const most = 5
	return func(ctx context.Context, s *Store, changes []*Change, r *kindspb.ChangeRequest) error {
		s.AwaitCatalog(ctx)
		written := map[string][]byte{}
		for _, c := range changes {
			written[c.Name] = c.Spec
		}
		found := warnings(s.Catalog.Objects(), written)
		return OneByOne(func(ctx context.Context, s *Store, c *Change, _ *kindspb.ChangeRequest) error {
			c.Warnings = brief.Most(found[c.Name], most)
			_, err := s.Write(ctx, c.Key(), c.Spec)
			return err
		})(ctx, s, changes, r)
	}
}

// Stored is the state from which objects are listed.
type Stored struct {
	Objects []*catalog.Object
	Sets    []*catalog.EndpointSet
}

// stored returns what the objects of a kind are listed from.
func (s *Store) stored(k *kinds.Kind, objects []*catalog.Object) Stored {
	out := Stored{Objects: objects}
	if k.PerCluster {
		s.Raft.Read(func(st *state.State) { out.Sets = st.Sets() })
	}
	return out
}

// ID identifies an object among those of its kind.
type ID struct{ Cluster, Name string }

// IDOf returns the ID of a route or a policy.
func IDOf(o traffic.Origin) ID { return ID{o.Cluster, o.Path()} }

// Listed is an object as "federator get" shows it.
type Listed struct {
	ID
	Spec []byte
	// Derived is stored data that the spec does not show, and that applying the spec refreshes.
	Derived []byte
	// Stored is nil if the kind is not stored as a replicated object.
	Stored *catalog.Object
}

// Sorted orders objects by cluster and name, in place.
func Sorted(all []Listed) []Listed {
	slices.SortStableFunc(all, func(a, b Listed) int { return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Name, b.Name)) })
	return all
}

// EncodeSpec returns nil if a spec has no JSON encoding, which the client then reports.
func EncodeSpec(spec any) []byte {
	data, _ := json.Marshal(spec)
	return data
}

// ListConverted lists replicated objects. convert returns the spec of one, or nil to leave it out.
func ListConverted(convert func(*catalog.Object) any) func(*Store, *kinds.Kind, Stored) []Listed {
	return func(_ *Store, k *kinds.Kind, from Stored) (out []Listed) {
		for _, o := range Living(from.Objects, k.StoredAs) {
			if spec := convert(o); spec != nil {
				out = append(out, Listed{ID: ID{Name: o.Name}, Spec: EncodeSpec(spec), Stored: o})
			}
		}
		return Sorted(out)
	}
}

// all lists every stored object of the batch's kind.
func (b changeBatch) all(s *Store) []Listed {
	return b.handler.List(s, b.kind, s.stored(b.kind, s.All()))
}

// current returns as much of the state as the batch is compared with. For most kinds, that does not grow with the
// number of other objects.
func (b changeBatch) current(s *Store) (out Stored) {
	if b.kind.PerCluster {
		var ids []ID
		for _, c := range b.changes {
			ids = append(ids, c.id())
		}
		return Stored{Sets: s.setsOf(ids)}
	}
	if !b.handler.byKey {
		return Stored{Objects: s.All()}
	}
	for _, c := range b.changes {
		if best := s.winner(c.Key()); best != nil {
			out.Objects = append(out.Objects, best)
		}
	}
	return out
}

// setsOf returns those of the named endpoint sets that are stored.
func (s *Store) setsOf(ids []ID) (sets []*catalog.EndpointSet) {
	s.Raft.Read(func(st *state.State) {
		for _, id := range ids {
			name, _ := catalog.ParseServiceName(id.Name) // no set has an invalid name
			if set := st.Set(catalog.SetKey{Cluster: id.Cluster, Service: name}); set != nil {
				sets = append(sets, set)
			}
		}
	})
	return sets
}

func indexObjects(all []Listed) map[ID]Listed {
	out := make(map[ID]Listed, len(all))
	for _, l := range all {
		out[l.ID] = l
	}
	return out
}
