package feature

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// A record is an object in which the health owner of a cluster keeps what only it can see. So the facts outlast that
// replica, and all regions can report them. A record has the name of its cluster, and exists only while it has entries.
// Earlier releases pass it on unread.

// writeTimeout limits one write of a record.
const writeTimeout = 5 * time.Second

// Raft is the region's state, as a record needs it.
type Raft interface {
	Read(func(*state.State))
	Meta() state.Meta
	Propose(context.Context, state.Meta, state.Command) (state.Result, error)
}

type recordSpec[Entry any] struct {
	Entries []Entry `json:"entries"`
}

func entriesOf[Entry any](o *catalog.Object) []Entry {
	var spec recordSpec[Entry]
	if o == nil || o.Deleted || json.Unmarshal(o.Spec, &spec) != nil {
		return nil
	}
	return spec.Entries
}

// ReadRecord returns the entries of one record.
func ReadRecord[Entry any](raft Raft, key catalog.ObjectKey) []Entry {
	var o *catalog.Object
	raft.Read(func(s *state.State) { o = s.Object(key) })
	return entriesOf[Entry](o)
}

// WriteRecord replaces the entries of a record, if they differ.
func WriteRecord[Entry any](ctx context.Context, raft Raft, key catalog.ObjectKey, entries []Entry) error {
	if len(entries) == 0 {
		return WriteIfChanged(ctx, raft, key, nil)
	}
	return WriteIfChanged(ctx, raft, key, recordSpec[Entry]{entries})
}

// WriteIfChanged stores the spec of an object, or deletes the object if spec is nil. It does nothing unless [MayWrite].
func WriteIfChanged(ctx context.Context, raft Raft, key catalog.ObjectKey, spec any) (err error) {
	put := &state.PutObject{ObjectKey: key, Deleted: spec == nil}
	if !put.Deleted {
		if put.Spec, err = json.Marshal(spec); err != nil {
			return err
		}
	}
	var stored *catalog.Object
	var about state.About
	raft.Read(func(s *state.State) {
		stored = s.Object(key)
		about = s.About()
	})
	stored = cmp.Or(stored, &catalog.Object{Deleted: true})
	isCurrent := stored.Deleted == put.Deleted && (put.Deleted || bytes.Equal(stored.Spec, put.Spec))
	if isCurrent || !MayWrite(about) || ctx.Err() != nil {
		return nil
	}
	put.Seen = &stored.Version
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err = raft.Propose(ctx, raft.Meta(), put)
	return err
}

// Record is that of one cluster.
type Record[Entry any] struct {
	Region, Cluster string
	Entries         []Entry
}

// Records returns those of a kind. It ignores one that another region than the cluster's own has written.
func Records[Entry any](f *Facts, kind catalog.ObjectKind) (all []Record[Entry]) {
	for _, o := range f.Living(kind) {
		if region, known := f.Conditions.ClusterRegion[o.Name]; known && o.Version.Region == region {
			all = append(all, Record[Entry]{region, o.Name, entriesOf[Entry](o)})
		}
	}
	return all
}

// DeleteOwn deletes the objects of a kind that this region wrote last, and whose spec is obsolete. It leaves an object
// alone that has changed meanwhile, and does nothing unless [MayWrite].
func DeleteOwn[Spec any](ctx context.Context, raft Raft, c *catalog.Catalog, kind catalog.ObjectKind, obsolete func(*catalog.Object, *Spec) bool) error {
	var about state.About
	raft.Read(func(s *state.State) { about = s.About() })
	for _, o := range c.Objects(kind) {
		if o.Deleted || o.Version.Region != about.Region || !MayWrite(about) {
			continue
		}
		var spec Spec
		if json.Unmarshal(o.Spec, &spec) != nil || !obsolete(o, &spec) {
			continue
		}
		_, err := raft.Propose(ctx, raft.Meta(), &state.PutObject{ObjectKey: o.ObjectKey, Deleted: true, Seen: &o.Version})
		if err != nil && !errors.Is(err, state.ErrConflict) {
			return err
		}
	}
	return nil
}
