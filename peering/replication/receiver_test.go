package replication

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// recordingStream is a stream that records what the server sends.
type recordingStream struct {
	grpc.ServerStream
	events []*pb.WatchEvent
}

func (t *recordingStream) Send(e *pb.WatchEvent) error {
	t.events = append(t.events, e)
	return nil
}

func (t *recordingStream) Context() context.Context { return context.Background() }

// The values for newWatch's parameter full.
const forceSnapshot, allowDeltas = true, false

// newWatch starts a watch on a recording stream.
func newWatch(t interface{ Fatal(...any) }, o *origin, from catalog.Version, full bool) (*watch, *recordingStream) {
	s, err := NewServer(ServerConfig{Region: o.region, Replica: "r1", Exports: o.Feed})
	if err != nil {
		t.Fatal(err)
	}
	out := &recordingStream{}
	return &watch{server: s, region: o.region, stream: out, first: o.Feed.Version(o.region), held: from, full: full}, out
}

// follower is an importer without the I/O: a receiver, and the model it fills.
type follower struct {
	*model
	receiver *receiver
	full     bool
}

func newFollower() *follower { return &follower{model: newModel(), receiver: nil} }

func (f *follower) connect(region string) {
	f.receiver = &receiver{region: region, held: f.Version(region), removed: func(uint64) bool { return false }}
}

// handle handles one event as a link does.
func (f *follower) handle(ev *pb.WatchEvent) error {
	e, err := f.receiver.handle(ev)
	switch {
	case err != nil:
	case e.reset != nil:
		err = f.Reset(*e.reset, time.Time{})
	case e.delta != nil:
		err = f.Apply(*e.delta, time.Time{})
	}
	f.receiver.held = f.Version(f.receiver.region)
	f.full = f.full && !f.receiver.caughtUp() || errors.Is(err, catalog.ErrGap)
	return err
}

// mangle loses, repeats and moves events.
func mangle(t *rapid.T, events []*pb.WatchEvent) []*pb.WatchEvent {
	var out []*pb.WatchEvent
	for _, e := range events {
		switch rapid.SampledFrom([]string{"pass", "pass", "pass", "lose", "repeat", "move"}).Draw(t, "fate") {
		case "pass":
			out = append(out, e)
		case "repeat":
			out = append(out, e, e)
		case "move":
			i := rapid.IntRange(0, len(out)).Draw(t, "to")
			out = append(out[:i], append([]*pb.WatchEvent{e}, out[i:]...)...)
		}
	}
	return out
}

// mutate makes a random change at the origin, now and then a new epoch.
func mutate(t *rapid.T, o *origin) {
	name := rapid.StringMatching(`[a-e]`).Draw(t, "name")
	n := rapid.IntRange(1, 999).Draw(t, "n")
	switch rapid.IntRange(0, 9).Draw(t, "change") {
	case 0:
		must.OK(t, o.Reset(catalog.Snapshot{Region: o.region, Records: []catalog.Record{endpointSet(name, n)},
			Version: catalog.Version{Epoch: o.Version(o.region).Epoch + 1, Seq: uint64(n)}}))
	case 1, 2:
		r := endpointSet(name, n)
		o.publish(nil, r.Key())
	default:
		o.publish([]catalog.Record{endpointSet(name, n)})
	}
}

// A follower reads several streams whose events are lost, repeated and reordered at random. Its version must never go back, and
// an intact stream at the end must leave it with exactly the origin's state.
func TestReceiverConvergesDespiteLossRepetitionAndReordering(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := newOrigin("eu", firstEpoch)
		f := newFollower()
		for range rapid.IntRange(1, 12).Draw(t, "sessions") {
			f.connect("eu")
			w, recorded := newWatch(t, o, f.Version("eu"), f.full) // f.full requests a snapshot after a gap
			must.OK(t, w.hello())
			for range rapid.IntRange(0, 8).Draw(t, "changes") {
				mutate(t, o)
				if rapid.Bool().Draw(t, "send") {
					must.OK(t, w.catchUp(context.Background()))
					must.OK(t, w.heartbeat())
				}
			}
			before := f.Version("eu")
			for _, e := range mangle(t, recorded.events) {
				if f.handle(e) != nil {
					break // a link would reconnect here
				}
				checkConsistent(t, o, f, before)
			}
		}

		// The last stream is intact.
		f.connect("eu")
		w, recorded := newWatch(t, o, f.Version("eu"), f.full)
		must.OK(t, w.hello())
		must.OK(t, w.catchUp(context.Background()))
		must.OK(t, w.heartbeat())
		for _, e := range recorded.events {
			if err := f.handle(e); err != nil {
				t.Fatalf("a clean stream is refused: %v", err)
			}
		}
		want, _ := o.View.Snapshot("eu")
		got, _ := f.Snapshot("eu")
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v\nwant %+v", got, want)
		}
	})
}

// checkConsistent checks that versions never go back, and that at the version of the
// source the content is that of the source.
func checkConsistent(t *rapid.T, o *origin, f *follower, before catalog.Version) {
	v := f.Version("eu")
	if v.Compare(before) < 0 {
		t.Fatalf("went back from %s to %s", before, v)
	}
	if want, _ := o.View.Snapshot("eu"); v == want.Version {
		if got, _ := f.Snapshot("eu"); !reflect.DeepEqual(got, want) {
			t.Fatalf("at %s got %+v\nwant %+v", v, got, want)
		}
	}
}

// The origin starts a new epoch. The follower must keep its old state until all four events of the snapshot have arrived, and
// must reject a delta of the new epoch before that.
func TestHigherEpochTakesEffectOnlyWithItsCompleteSnapshot(t *testing.T) {
	o, f := newOrigin("eu", firstEpoch), newFollower()
	o.publish([]catalog.Record{endpointSet("web", 1)})
	// replay opens a new stream, and delivers only its first n events.
	replay := func(n int) {
		f.connect("eu")
		w, recorded := newWatch(t, o, f.Version("eu"), allowDeltas)
		must.OK(t, w.hello())
		must.OK(t, w.catchUp(context.Background()))
		for _, e := range recorded.events[:min(n, len(recorded.events))] {
			if err := f.handle(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	replay(99) // all events
	held := f.Version("eu")
	o.startEpoch(2)
	o.publish([]catalog.Record{endpointSet("api", 1)})
	for n := range 4 { // hello, begin, chunk, end
		replay(n)
		if f.Version("eu") != held {
			t.Fatalf("after %d events of the snapshot: version %s, expected still %s", n, f.Version("eu"), held)
		}
	}
	replay(1) // only the hello
	early := catalog.Delta{Region: "eu", Version: catalog.Version{Epoch: 2, Seq: held.Seq + 1}}
	if err := f.handle(&pb.WatchEvent{Event: &pb.WatchEvent_Delta{Delta: DeltaToPB(early)}}); !errors.Is(err, catalog.ErrGap) {
		t.Fatal("a delta of the new epoch was accepted before its snapshot")
	}
	replay(4)
	if f.Version("eu") != (catalog.Version{Epoch: 2, Seq: 2}) { // an epoch begins at sequence 1, and api was one change
		t.Fatalf("the complete snapshot did not take effect: %s", f.Version("eu"))
	}
}

// The receiver expects a direct stream of eu, holds version 2.1 (epoch.sequence), and knows that epoch 9 was removed. The server
// is at 3.4. In each case, only the last event must fail. The argument of begin and end is the announced number of records.
func TestReceiverRejectsProtocolViolations(t *testing.T) {
	v := &pb.Version{Epoch: 3, Seq: 4}
	hello := &pb.WatchEvent{Event: &pb.WatchEvent_Hello{Hello: &pb.Hello{Region: "eu", Version: v, Replica: "r"}}}
	begin := func(n uint64) *pb.WatchEvent {
		return &pb.WatchEvent{Event: &pb.WatchEvent_SnapshotBegin{SnapshotBegin: &pb.SnapshotBegin{Version: v, Records: n}}}
	}
	r := endpointSet("web", 1)
	chunk := &pb.WatchEvent{Event: &pb.WatchEvent_SnapshotChunk{SnapshotChunk: &pb.SnapshotChunk{Records: []*pb.Record{RecordToPB(&r)}}}}
	end := func(n uint64) *pb.WatchEvent {
		return &pb.WatchEvent{Event: &pb.WatchEvent_SnapshotEnd{SnapshotEnd: &pb.SnapshotEnd{Records: n, Checksum: make([]byte, 32)}}}
	}
	earlierVersion := &pb.Version{Epoch: 3, Seq: 3}
	earlierChunk := &pb.WatchEvent{Event: &pb.WatchEvent_SnapshotChunk{SnapshotChunk: &pb.SnapshotChunk{
		Records: []*pb.Record{RecordToPB(&r)}, Version: earlierVersion,
	}}}
	earlierEnd := &pb.WatchEvent{Event: &pb.WatchEvent_SnapshotEnd{SnapshotEnd: &pb.SnapshotEnd{Version: earlierVersion}}}
	delta := &pb.WatchEvent{Event: &pb.WatchEvent_Delta{Delta: &pb.Delta{Region: "eu", Version: v}}}
	beat := &pb.WatchEvent{Event: &pb.WatchEvent_Heartbeat{Heartbeat: &pb.Heartbeat{Version: v}}}
	beatOfRemovedEpoch := &pb.WatchEvent{Event: &pb.WatchEvent_Heartbeat{Heartbeat: &pb.Heartbeat{Version: &pb.Version{Epoch: 9}}}}
	removed := &pb.WatchEvent{Event: &pb.WatchEvent_Removed{Removed: &pb.Removed{Epoch: 7, Message: "join again"}}}
	helloOfOtherRegion := &pb.WatchEvent{Event: &pb.WatchEvent_Hello{Hello: &pb.Hello{Region: "us", Version: v}}}
	helloOfRelay := &pb.WatchEvent{Event: &pb.WatchEvent_Hello{Hello: &pb.Hello{Region: "eu", Version: v, Relayed: true}}}
	helloOfOldEpoch := &pb.WatchEvent{Event: &pb.WatchEvent_Hello{Hello: &pb.Hello{Region: "eu", Version: &pb.Version{Epoch: 1, Seq: 9}}}}
	for name, c := range map[string]struct {
		events []*pb.WatchEvent
		want   string
	}{
		"no hello":           {[]*pb.WatchEvent{beat}, "hello as the first"},
		"empty event":        {[]*pb.WatchEvent{{}}, "hello as the first"},
		"hello twice":        {[]*pb.WatchEvent{hello, hello}, "twice"},
		"another region":     {[]*pb.WatchEvent{helloOfOtherRegion}, `region "us", expected "eu"`},
		"a relay":            {[]*pb.WatchEvent{helloOfRelay}, "relays: true"},
		"an older epoch":     {[]*pb.WatchEvent{helloOfOldEpoch}, "epoch 1, but its region is at epoch 2"},
		"delta in snapshot":  {[]*pb.WatchEvent{hello, begin(1), delta}, "within a snapshot"},
		"begin in snapshot":  {[]*pb.WatchEvent{hello, begin(1), begin(1)}, "within a snapshot"},
		"chunk outside":      {[]*pb.WatchEvent{hello, chunk}, "outside a snapshot"},
		"end outside":        {[]*pb.WatchEvent{hello, end(0)}, "had not begun"},
		"too many":           {[]*pb.WatchEvent{hello, begin(0), chunk}, "more than the 0"},
		"announces too much": {[]*pb.WatchEvent{hello, begin(maxRecords + 1)}, "expected at most"},
		"key twice":          {[]*pb.WatchEvent{hello, begin(2), chunk, chunk}, "twice"},
		"count":              {[]*pb.WatchEvent{hello, begin(2), chunk, end(2)}, "of 2 records, 1 arrived"},
		"checksum":           {[]*pb.WatchEvent{hello, begin(1), chunk, end(1)}, "checksum differs"},
		"another's chunk":    {[]*pb.WatchEvent{hello, begin(1), earlierChunk}, "chunk of the snapshot at 3.3 came within the one at 3.4"},
		"another's end":      {[]*pb.WatchEvent{hello, begin(0), earlierEnd}, "snapshot at 3.3 ended within the one at 3.4"},

		// Outside a snapshot, a delta or heartbeat at 3.4 shows that the receiver has missed changes. So does a heartbeat of epoch
		// 9, whose removal is therefore noticed only within a snapshot.
		"gap":           {[]*pb.WatchEvent{hello, delta}, "does not follow"},
		"silent loss":   {[]*pb.WatchEvent{hello, beat}, "does not follow"},
		"removed":       {[]*pb.WatchEvent{removed}, "epoch 7 was removed"},
		"removed epoch": {[]*pb.WatchEvent{hello, begin(1), beatOfRemovedEpoch}, `epoch 9 of region "eu" was removed`},
		"a later epoch": {[]*pb.WatchEvent{hello, beatOfRemovedEpoch}, "does not follow"},
	} {
		t.Run(name, func(t *testing.T) {
			recv := &receiver{region: "eu", held: catalog.Version{Epoch: 2, Seq: 1}, removed: func(e uint64) bool { return e == 9 }}
			var err error
			for _, e := range c.events {
				if err != nil {
					t.Fatalf("an event before the last one failed: %v", err)
				}
				_, err = recv.handle(e)
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
		})
	}
}

func TestReceiverRejectsRemovedEpoch(t *testing.T) {
	const removedEpoch = 3
	recv := &receiver{region: "eu", removed: func(e uint64) bool { return e == removedEpoch }}
	hello := &pb.Hello{Region: "eu", Version: &pb.Version{Epoch: removedEpoch, Seq: 1}}
	_, err := recv.handle(&pb.WatchEvent{Event: &pb.WatchEvent_Hello{Hello: hello}})
	if err == nil || !strings.Contains(err.Error(), "must join again") {
		t.Fatalf("got %v, want an error that the removed region must join again", err)
	}
}

// A receiver would reject the whole stream for one invalid record, here one with weight 0. So the server omits it and sends the
// rest.
func TestWatchOmitsOnlyInvalidRecords(t *testing.T) {
	o, f := newOrigin("eu", firstEpoch), newFollower()
	bad := endpointSet("bad", 1)
	bad.Set.Endpoints[0].Weight = 0
	o.publish([]catalog.Record{endpointSet("web", 1), bad})
	for _, full := range []bool{true, false} { // first in a snapshot, and then in a delta
		f.connect("eu")
		w, recorded := newWatch(t, o, f.Version("eu"), full)
		must.OK(t, w.hello())
		must.OK(t, w.catchUp(context.Background()))
		for _, e := range recorded.events {
			must.OK(t, f.handle(e))
		}
		if got, _ := f.Snapshot("eu"); len(got.Records) != 1 {
			t.Fatalf("got %d records, expected the one that is valid", len(got.Records))
		}
		o.publish([]catalog.Record{bad})
	}
}

// The follower is only one change behind, but that change is too large for a delta. The server must send a chunked snapshot
// instead.
func TestWatchSendsOversizedDeltaAsSnapshot(t *testing.T) {
	o, f := newOrigin("eu", firstEpoch), newFollower()
	var sets []catalog.Record
	for i := range 40 { // 80,000 endpoints with IDs of 30 bytes exceed maxDeltaBytes
		s := endpointSet(fmt.Sprint("s", i), i)
		for n := range 2000 {
			e := s.Set.Endpoints[0]
			e.ID = fmt.Sprintf("%030d", n)
			s.Set.Endpoints = append(s.Set.Endpoints, e)
		}
		sets = append(sets, s)
	}
	f.connect("eu")
	w, recorded := newWatch(t, o, o.Version("eu"), allowDeltas)
	must.OK(t, w.hello())
	o.publish(sets)
	// Give the follower the origin's empty state from before that change, and connect again so that its receiver starts there.
	must.OK(t, f.model.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}}, time.Time{}))
	f.connect("eu")
	must.OK(t, w.catchUp(context.Background()))
	for _, e := range recorded.events {
		must.OK(t, f.handle(e))
		if e.GetDelta() != nil {
			t.Fatal("sent as a delta")
		}
	}
	if got, _ := f.Snapshot("eu"); len(got.Records) != len(sets) {
		t.Fatalf("got %d records, want %d", len(got.Records), len(sets))
	}
}

// The input is a sequence of length-prefixed stream events. None may make the receiver panic or go back to an earlier version.
func FuzzReceiver(f *testing.F) {
	o := newOrigin("eu", firstEpoch)
	o.publish([]catalog.Record{endpointSet("web", 1)})
	w, recorded := newWatch(f, o, catalog.Version{}, allowDeltas)
	must.OK(f, w.hello())
	must.OK(f, w.catchUp(context.Background()))
	o.publish([]catalog.Record{endpointSet("web", 2)})
	must.OK(f, w.catchUp(context.Background()))
	must.OK(f, w.heartbeat())
	var seed []byte
	for _, e := range recorded.events {
		b, err := proto.Marshal(e)
		must.OK(f, err)
		seed = protowire.AppendBytes(seed, b)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		to := newFollower()
		to.connect("eu")
		for len(b) > 0 {
			encoded, n := protowire.ConsumeBytes(b)
			if n < 0 {
				return
			}
			b = b[n:]
			var ev pb.WatchEvent
			before := to.Version("eu")
			if proto.Unmarshal(encoded, &ev) != nil || to.handle(&ev) != nil {
				return
			}
			if to.Version("eu").Compare(before) < 0 {
				t.Fatalf("went back from %s to %s", before, to.Version("eu"))
			}
		}
	})
}
