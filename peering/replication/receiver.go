package replication

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// receiver is the state machine of a stream, without I/O. It turns the server's events into
// actions for the sink, and assembles at most one snapshot at a time.
//
// The sink must only ever hold a state that the region really had. A delta therefore applies only to the version directly
// before it, and a snapshot reaches the sink only when it is complete. Repeated deltas are ignored, because two sessions can
// overlap. A lost last delta has no successor that would reveal the gap, so a heartbeat with a newer version counts as a gap
// too.
//
// Sequence numbers are comparable only within an epoch, so a new epoch always requires a snapshot. A server with an older or
// a removed epoch is rejected, because it would bring back data that the federation has discarded. A replica of the region
// itself is also rejected if it is behind within the epoch: it may have been restored from a copy, and would then reuse
// sequence numbers for different changes. A relay may be behind, because it never creates versions.
type receiver struct {
	region  string
	relayed bool                    // the upstream is expected to relay
	removed func(epoch uint64) bool // whether an epoch of the region was removed
	held    catalog.Version         // the sink's version
	partial bool                    // the sink's records lack fields
	repair  bool                    // the sink holds wrong records, which the next snapshot replaces
	target  catalog.Version         // the newest version the server announced
	age     time.Duration           // how long ago a relay last heard from the region
	greeted bool                    // the server's hello has arrived
	part    *assembly               // the snapshot that is arriving, or nil
	ports   portPool                // lets records share equal ports, to save memory
	// eventBytes is the encoded size of the last event.
	eventBytes int
}

// effect is the action that an event requires of the sink. At most one field is set.
type effect struct {
	reset *catalog.Snapshot
	delta *catalog.Delta
}

// RemovedError means that, according to the server, the caller's region and epoch were removed from the federation.
type RemovedError struct {
	Epoch   uint64
	Message string
}

// Error includes the server's message.
func (e *RemovedError) Error() string {
	return fmt.Sprintf("this region's epoch %d was removed from the federation: %s", e.Epoch, e.Message)
}

// handle processes one event. Any error ends the stream. After catalog.ErrGap, the caller must request a snapshot. A
// [*RemovedError] means that the local region was removed. Other errors are protocol violations.
func (r *receiver) handle(ev *pb.WatchEvent) (effect, error) {
	r.eventBytes = proto.Size(ev)
	if removed := ev.GetRemoved(); removed != nil {
		return effect{}, &RemovedError{removed.GetEpoch(), printable(removed.GetMessage(), maxText)}
	}
	if hello := ev.GetHello(); hello != nil || !r.greeted { // r.hello also rejects a first event that is no hello
		return effect{}, r.hello(hello)
	}
	switch e := ev.GetEvent().(type) {
	case *pb.WatchEvent_SnapshotBegin:
		return effect{}, r.begin(e.SnapshotBegin)
	case *pb.WatchEvent_SnapshotChunk:
		return effect{}, r.chunk(e.SnapshotChunk)
	case *pb.WatchEvent_SnapshotEnd:
		return r.end(e.SnapshotEnd)
	case *pb.WatchEvent_Delta:
		return r.delta(e.Delta)
	case *pb.WatchEvent_Heartbeat:
		return effect{}, r.heartbeat(e.Heartbeat)
	}
	return effect{}, nil // an event that only newer replicas know
}

// caughtUp reports whether the sink holds all that the server announced.
func (r *receiver) caughtUp() bool { return r.greeted && r.held.Compare(r.target) >= 0 }

func (r *receiver) hello(h *pb.Hello) error {
	v := VersionFromPB(h.GetVersion())
	switch {
	case h == nil:
		return errors.New("expected hello as the first event of the stream")
	case r.greeted:
		return errors.New("hello came twice")
	case h.GetRegion() != r.region:
		return fmt.Errorf("the server serves region %q, expected %q", printable(h.GetRegion(), maxName), r.region)
	case h.GetRelayed() != r.relayed:
		return fmt.Errorf("the server relays: %t, expected %t", h.GetRelayed(), r.relayed)
	case v.Epoch == 0:
		return errors.New("the server has no version of the region's data")
	case v.Epoch < r.held.Epoch:
		return fmt.Errorf("the server is at epoch %d, but its region is at epoch %d: the server was restored from an old copy or must rejoin", v.Epoch, r.held.Epoch)
	case !r.relayed && v.Compare(r.held) < 0:
		return fmt.Errorf("the server is at version %s, and this replica has %s: the server is starting or catching up, or its data directory was put back from a copy", v, r.held)
	}
	r.greeted = true
	return r.announce(v)
}

// announce notes the version that the server holds.
func (r *receiver) announce(v catalog.Version) error {
	if r.removed(v.Epoch) {
		return fmt.Errorf("epoch %d of region %q was removed from the federation: its replicas must join again", v.Epoch, r.region)
	}
	if v.Compare(r.target) > 0 {
		r.target = v
	}
	return nil
}

func (r *receiver) heartbeat(b *pb.Heartbeat) error {
	v := VersionFromPB(b.GetVersion())
	r.age = 0
	if r.relayed {
		r.age = max(0, b.GetAge().AsDuration())
	}
	if r.part == nil && v.Compare(r.held) > 0 {
		return fmt.Errorf("the server sent everything up to %s, but this replica has %s: %w", v, r.held, catalog.ErrGap)
	}
	return r.announce(v)
}

func (r *receiver) delta(p *pb.Delta) (effect, error) {
	if r.part != nil {
		return effect{}, errors.New("a delta came within a snapshot")
	}
	d, err := DeltaFromPB(r.region, p)
	if err != nil {
		return effect{}, err
	}
	if err := r.announce(d.Version); err != nil {
		return effect{}, err
	}
	switch {
	case d.Version.Compare(r.held) <= 0:
		return effect{}, nil
	case !follows(d.Version, r.held):
		return effect{}, fmt.Errorf("delta %s after %s: %w", d.Version, r.held, catalog.ErrGap)
	}
	r.ports.share(d.Upserts)
	return effect{delta: &d}, nil
}

// assembly is a snapshot whose chunks are still arriving.
type assembly struct {
	snapshot catalog.Snapshot
	keys     map[catalog.RecordKey]bool
	limit    uint64
	bytes    int
	sum      hash.Hash
}

// hasVersion reports whether the snapshot has the version v. Nil matches, because older servers send no version.
func (a *assembly) hasVersion(v *pb.Version) bool {
	return v == nil || VersionFromPB(v) == a.snapshot.Version
}

func (r *receiver) begin(b *pb.SnapshotBegin) error {
	v := VersionFromPB(b.GetVersion())
	switch {
	case r.part != nil:
		return errors.New("a snapshot began within a snapshot")
	case v.Epoch == 0:
		return errors.New("snapshot_begin.version: expected an epoch from 1")
	case b.GetRecords() > maxRecords:
		return fmt.Errorf("snapshot_begin.records: %d, expected at most %d", b.GetRecords(), maxRecords)
	}
	r.part = &assembly{
		snapshot: catalog.Snapshot{Region: r.region, Version: v, Partial: b.GetPartial(), Repair: r.repair},
		keys:     map[catalog.RecordKey]bool{},
		limit:    b.GetRecords(),
		sum:      sha256.New(),
	}
	return r.announce(v)
}

func (r *receiver) chunk(c *pb.SnapshotChunk) error {
	a := r.part
	if a == nil {
		return errors.New("a snapshot chunk came outside a snapshot")
	}
	if v := c.GetVersion(); !a.hasVersion(v) {
		return fmt.Errorf("a chunk of the snapshot at %s came within the one at %s", VersionFromPB(v), a.snapshot.Version)
	}
	a.bytes += r.eventBytes
	if a.bytes > maxSnapshotBytes {
		return fmt.Errorf("snapshot of more than %d bytes", maxSnapshotBytes)
	}
	first := len(a.snapshot.Records)
	for _, p := range c.GetRecords() {
		rec, err := publishedFromMessage(r.eventBytes, r.region, p)
		if err != nil {
			return within("snapshot_chunk", err)
		}
		k := rec.Key()
		if a.keys[k] {
			return fmt.Errorf("snapshot_chunk: key %q twice", k)
		}
		if uint64(len(a.keys)) >= a.limit {
			return fmt.Errorf("snapshot_chunk: more than the %d records announced", a.limit)
		}
		a.keys[k] = true
		sumKey(a.sum, k)
		a.snapshot.Records = append(a.snapshot.Records, rec)
	}
	r.ports.share(a.snapshot.Records[first:])
	return nil
}

func (r *receiver) end(e *pb.SnapshotEnd) (effect, error) {
	a := r.part
	r.part = nil
	switch {
	case a == nil:
		return effect{}, errors.New("a snapshot ended that had not begun")
	case !a.hasVersion(e.GetVersion()):
		return effect{}, fmt.Errorf("the snapshot at %s ended within the one at %s", VersionFromPB(e.GetVersion()), a.snapshot.Version)
	case e.GetRecords() != uint64(len(a.snapshot.Records)):
		return effect{}, fmt.Errorf("snapshot of %d records, %d arrived", e.GetRecords(), len(a.snapshot.Records))
	case !bytes.Equal(e.GetChecksum(), a.sum.Sum(nil)):
		return effect{}, errors.New("snapshot checksum differs: a chunk was lost or belongs to another snapshot")
	case !a.snapshot.Replaces(r.held, r.partial): // it is not newer, and neither completes nor repairs the sink's copy
		return effect{}, nil
	}
	return effect{reset: &a.snapshot}, nil
}
