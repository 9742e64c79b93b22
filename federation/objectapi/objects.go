package objectapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
)

// All returns the winning version of every object, or of those of some kinds. They include tombstones, and are ordered by key.
// It merges the region's Raft state, where local writes appear first, with the catalog, which has the writes of other regions.
func (s *Store) All(kinds ...catalog.ObjectKind) []*catalog.Object {
	stored := s.mayBeNewerInRaft(kinds)
	known := s.Catalog.Objects(kinds...)
	all := make([]*catalog.Object, 0, len(known))
	for _, o := range stored {
		for len(known) > 0 && catalog.CompareObjects(known[0], o) < 0 {
			all = append(all, known[0])
			known = known[1:]
		}
		if len(known) > 0 && known[0].ObjectKey == o.ObjectKey {
			o = newer(known[0], o)
			known = known[1:]
		}
		all = append(all, o)
	}
	return append(all, known...)
}

// newer returns the later of two versions of an object. Either may be nil.
func newer(a, b *catalog.Object) *catalog.Object {
	if a == nil || b != nil && b.Version.Compare(a.Version) > 0 {
		return b
	}
	return a
}

// Living returns the objects of one kind that are not deleted, by name.
func (s *Store) Living(kind catalog.ObjectKind) []*catalog.Object { return Living(s.All(kind), kind) }

// Living returns the objects of one kind that are not deleted, by name.
func Living(objects []*catalog.Object, kind catalog.ObjectKind) []*catalog.Object {
	var out []*catalog.Object
	for _, o := range objects {
		if o.Kind == kind && !o.Deleted {
			out = append(out, o)
		}
	}
	return out
}

// NameOf returns the name of an object, for [Page].
func NameOf(o *catalog.Object) string { return o.Name }

// mayBeNewerInRaft returns the region's objects of some kinds, or of all, ordered by key. If the catalog has caught up with Raft,
// it returns only the few that the catalog has rejected.
func (s *Store) mayBeNewerInRaft(kinds []catalog.ObjectKind) []*catalog.Object {
	var version catalog.Version
	s.Raft.Read(func(st *state.State) { version = st.Version() })
	if version == (catalog.Version{}) || version != s.Catalog.Version(s.Self.Region) {
		return s.allInRaft(kinds...)
	}
	isOtherKind := func(o *catalog.Object) bool { return len(kinds) > 0 && !slices.Contains(kinds, o.Kind) }
	return slices.DeleteFunc(s.Catalog.RejectedOwn(), isOtherKind)
}

func (s *Store) allInRaft(kinds ...catalog.ObjectKind) (all []*catalog.Object) {
	s.Raft.Read(func(st *state.State) { all = st.Objects(kinds...) })
	return all
}

func (s *Store) inRaft(key catalog.ObjectKey) (o *catalog.Object) {
	s.Raft.Read(func(st *state.State) { o = st.Object(key) })
	return o
}

// Get returns an object that is not deleted, or an error that suggests existing names.
func (s *Store) Get(kind catalog.ObjectKind, name string) (*catalog.Object, error) {
	if o := s.Find(kind, name); o != nil {
		return o, nil
	}
	var names []string
	for _, o := range s.Living(kind) {
		names = append(names, o.Name)
	}
	return nil, apierror.Missing(string(kind), name, names)
}

// Find returns an object that is not deleted, or nil.
func (s *Store) Find(kind catalog.ObjectKind, name string) *catalog.Object {
	if o := s.winner(catalog.ObjectKey{Kind: kind, Name: name}); o != nil && !o.Deleted {
		return o
	}
	return nil
}

// Write stores a new version of an object, or deletes it if spec is nil, and returns the result. The
// new version supersedes every version that this replica knows, including one that its region has not
// adopted yet.
func (s *Store) Write(ctx context.Context, key catalog.ObjectKey, spec any) (*catalog.Object, error) {
	if err := s.Adopt(ctx, key); err != nil {
		return nil, err
	}
	cmd := &state.PutObject{ObjectKey: key, Deleted: spec == nil}
	if spec != nil {
		b, err := json.Marshal(spec)
		if err != nil {
			return nil, apierror.Refused(err)
		}
		cmd.Spec = b
	}
	result, err := s.Propose(ctx, cmd)
	if err != nil {
		return nil, err
	}
	written, err := state.Value[catalog.ObjectVersion](result)
	if err != nil {
		return nil, apierror.Refused(err)
	}
	return &catalog.Object{ObjectKey: key, Version: written, Spec: cmd.Spec, Deleted: cmd.Deleted, Actor: s.Meta(ctx).Actor}, nil
}

// Adopt makes this region hold the winning version of an object, if another region has written that. It fails if the
// region rejects that version, because a later write would be acknowledged and then lost.
func (s *Store) Adopt(ctx context.Context, key catalog.ObjectKey) error {
	held := s.inRaft(key)
	unseen := newer(held, s.Catalog.Object(key))
	if unseen == held {
		return nil
	}
	result, err := s.Propose(ctx, state.AdoptBeforeWrite(unseen))
	if err != nil {
		return err
	}
	report, err := state.Value[state.MergeReport](result)
	if err != nil {
		return apierror.Refused(err)
	}
	if len(report.Refused) > 0 {
		no := report.Refused[0]
		message := fmt.Sprintf("%s was last written in region %s, and this region rejects that version: %s", no.ObjectKey, no.Region, no.Reason)
		return apierror.Refused(&state.Error{Code: state.ErrClock.Code, Message: message})
	}
	return nil
}

// MetaOf converts the version of an object for the operator API.
func MetaOf(o *catalog.Object) *pb.ObjectMeta {
	return &pb.ObjectMeta{
		Generation: o.Version.Generation, Written: timestamppb.New(time.Unix(0, o.Version.HLC)),
		Region: o.Version.Region, Actor: o.Actor,
	}
}

// WriteIfChanged writes a spec, unless the stored one means the same. An earlier release may have encoded that differently.
func WriteIfChanged[T any](ctx context.Context, s *Store, key catalog.ObjectKey, next T) error {
	var was T
	if old := s.winner(key); old != nil && !old.Deleted && json.Unmarshal(old.Spec, &was) == nil {
		if bytes.Equal(EncodeSpec(was), EncodeSpec(next)) {
			return nil
		}
	}
	_, err := s.Write(ctx, key, next)
	return err
}

// winner returns the version of one object that [Store.All] has, or nil.
func (s *Store) winner(key catalog.ObjectKey) *catalog.Object {
	return newer(s.Catalog.Object(key), s.inRaft(key))
}

// StrictJSON reads one JSON value without unknown fields.
func StrictJSON(what string, spec []byte, into any) error {
	if len(spec) == 0 || len(spec) > catalog.MaxSpec {
		return apierror.Invalid("%s: expected 1 to %d bytes of JSON, found %d", what, catalog.MaxSpec, len(spec))
	}
	dec := json.NewDecoder(bytes.NewReader(spec))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return apierror.Invalid("%s: %v", what, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return apierror.Invalid("%s: expected one JSON value, found more data after it", what)
	}
	return nil
}
