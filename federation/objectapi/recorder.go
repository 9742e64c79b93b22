package objectapi

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
)

// writeRecorder is a [Proposer] that keeps what a request would write.
type writeRecorder struct {
	real *Store
	// protocol is the newest one that all replicas of the region support.
	protocol int

	// written and commands are what the current kind has written; see [writeRecorder.store].
	written  Stored
	commands []state.Command

	// preview is a copy of the catalog with the request's writes. It is nil until a check needs it.
	preview *catalog.Catalog
	// pending are the writes that the preview lacks.
	pending []catalog.Delta
}

func newWriteRecorder(s *Store) *writeRecorder {
	w := &writeRecorder{real: s}
	s.Raft.Read(func(st *state.State) { w.protocol = st.CommonProtocol() })
	return w
}

// recorder returns nil unless the store only records its writes.
func (s *Store) recorder() *writeRecorder {
	w, _ := s.Proposer.(*writeRecorder)
	return w
}

// OnlyRecords reports whether the [Service] is planning a request with this store.
func (s *Store) OnlyRecords() bool { return s.recorder() != nil }

// store begins the next kind. It returns a copy of the store that only records its writes. With withPreview, that
// store's catalog has all writes of the request so far.
func (w *writeRecorder) store(withPreview bool) (*Store, error) {
	w.written = Stored{}
	w.commands = nil
	recording := *w.real
	recording.Proposer = w
	if withPreview && w.preview == nil {
		var err error
		if w.preview, err = copyOfCatalog(w.real); err != nil {
			return nil, apierror.Refused(err)
		}
	}
	if withPreview {
		recording.Catalog = w.preview
	}
	return &recording, apierror.Refused(w.updatePreview())
}

// copyOfCatalog returns a catalog with the same records, without the health changes that only gossip has reported.
func copyOfCatalog(s *Store) (*catalog.Catalog, error) {
	const headStart = 1 << 32 // so that no check waits for the copy to catch up with Raft
	c := catalog.New(s.Self.Region, s.Catalog.Authority())
	for _, region := range s.Catalog.Known() {
		snapshot, known := s.Catalog.Snapshot(region)
		if !known {
			continue
		}
		snapshot.Version.Seq += headStart
		snapshot.Records = slices.DeleteFunc(snapshot.Records, func(r catalog.Record) bool {
			return r.Object != nil && s.Catalog.Verdict(region, r.Object) != catalog.Counts
		})
		if err := c.Reset(snapshot, s.Now()); err != nil {
			return nil, err
		}
	}
	cond := s.Catalog.Conditions()
	c.SetReachability(catalog.Reachability{Regions: cond.Reach, RTT: cond.RTT, Isolated: cond.Isolated}, s.Now())
	return c, nil
}

func (w *writeRecorder) updatePreview() error {
	if w == nil || w.preview == nil || len(w.pending) == 0 {
		return nil
	}
	all := catalog.Delta{Region: w.real.Self.Region, Version: w.preview.Version(w.real.Self.Region)}
	all.Version.Seq++
	for _, d := range w.pending {
		all.Upserts = append(all.Upserts, d.Upserts...)
		all.Deletes = append(all.Deletes, d.Deletes...)
	}
	w.pending = nil
	return w.preview.Apply(all, w.real.Now())
}

// CatchUp implements [Proposer]. The real store catches up before it plans.
func (*writeRecorder) CatchUp(context.Context) error { return nil }

// Propose implements [Proposer]. It refuses what the region would refuse for its size or protocol.
func (w *writeRecorder) Propose(_ context.Context, _ state.Meta, cmd state.Command) (state.Result, error) {
	accepted := state.Result{Value: json.RawMessage("{}")} // the zero value of every result
	switch cmd := cmd.(type) {
	case *state.MergeObjects: // the commit adopts the newest version of each object
		return accepted, nil
	case *state.PutObject:
		if limit := kindindex.MaxSpec(string(cmd.Kind)); len(cmd.Spec) > limit {
			return state.Result{}, apierror.Invalid("the spec has %d bytes as JSON, and the limit is %d", len(cmd.Spec), limit)
		}
		w.recordObject(&catalog.Object{ObjectKey: cmd.ObjectKey, Spec: cmd.Spec, Deleted: cmd.Deleted})
	case *state.PutRollout:
		for _, write := range cmd.Writes {
			w.recordObject(&catalog.Object{ObjectKey: write.ObjectKey, Spec: write.Spec})
		}
	case *state.PutSets:
		w.recordSets(cmd)
	case *state.RaiseProtocol:
		if w.protocol < cmd.Protocol {
			return state.Result{}, &state.Error{Code: state.ErrProtocol.Code, Message: fmt.Sprintf(
				"this requires protocol %d, but a replica of region %s supports only protocol %d; upgrade all of its replicas first",
				cmd.Protocol, w.real.Self.Region, w.protocol)}
		}
	}
	w.commands = append(w.commands, cmd)
	return accepted, nil
}

func (w *writeRecorder) recordObject(o *catalog.Object) {
	o.Version = catalog.ObjectVersion{Generation: 1, HLC: w.real.Now().UnixNano(), Region: w.real.Self.Region}
	if old := w.real.Catalog.Object(o.ObjectKey); old != nil {
		o.Version.Generation += old.Version.Generation
	}
	w.written.Objects = append(w.written.Objects, o)
	w.pending = append(w.pending, catalog.Delta{Upserts: []catalog.Record{{Object: o}}})
}

func (w *writeRecorder) recordSets(cmd *state.PutSets) {
	var d catalog.Delta
	for i := range cmd.Upserts {
		w.written.Sets = append(w.written.Sets, &cmd.Upserts[i])
		d.Upserts = append(d.Upserts, catalog.Record{Set: &cmd.Upserts[i]})
	}
	for _, name := range cmd.Deletes {
		deleted := catalog.Record{Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: cmd.Cluster, Service: name}}}
		d.Deletes = append(d.Deletes, deleted.Key())
	}
	w.pending = append(w.pending, d)
}
