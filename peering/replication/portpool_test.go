package replication

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// setWithPorts returns a set with one endpoint for each number of its port. The endpoint does not override the port if that is 0.
func setWithPorts(name string, numbers ...uint16) catalog.Record {
	r := endpointSet(name, 0)
	r.Set.Endpoints = nil
	for i, number := range numbers {
		e := endpointSet(name, i+1).Set.Endpoints[0]
		if number != 0 {
			e.Ports = map[string]uint16{"http": number}
		}
		r.Set.Endpoints = append(r.Set.Endpoints, e)
	}
	return r
}

// copiesOfPorts counts the lists and the maps of ports that take memory.
func copiesOfPorts(records []catalog.Record) int {
	copies := map[any]bool{}
	for _, r := range records {
		copies[&r.Set.Ports[0]] = true
		for _, e := range r.Set.Endpoints {
			if e.Ports != nil {
				copies[reflect.ValueOf(e.Ports).UnsafePointer()] = true
			}
		}
	}
	return len(copies)
}

// To save memory, imported sets share equal lists and maps of ports, whether they come from a stream or from the disk cache.
//
// Each number in setWithPorts is an endpoint that overrides the service's port with that number, or with 0 does not. So three values
// must remain: the list of ports that all sets have, and one map each for 8080 and 8081.
func TestImportedSetsShareEqualPorts(t *testing.T) {
	o := newOrigin("eu", firstEpoch)
	o.publish([]catalog.Record{setWithPorts("a", 8080, 8080, 0, 8081), setWithPorts("b", 8081, 8080)})

	// Record a stream that has the sets a and b in a snapshot, and c in a delta.
	w, sent := newWatch(t, o, catalog.Version{}, forceSnapshot)
	must.OK(t, w.hello())
	must.OK(t, w.catchUp(t.Context()))
	o.publish([]catalog.Record{setWithPorts("c", 0, 8080)})
	must.OK(t, w.catchUp(t.Context()))
	want, _ := o.View.Snapshot("eu")
	check := func(from string, got catalog.Snapshot) {
		if !reflect.DeepEqual(got.Records, want.Records) {
			t.Errorf("the records from %s differ from those of the region", from)
		}
		if n := copiesOfPorts(got.Records); n != 3 {
			t.Errorf("the sets from %s have %d copies of ports, want one list and two maps", from, n)
		}
	}

	f := newFollower()
	f.connect("eu")
	for _, event := range sent.events {
		must.OK(t, f.handle(event))
	}
	streamed, _ := f.Snapshot("eu")
	check("the stream", streamed)

	path := filepath.Join(t.TempDir(), "imports.db")
	written := cachedTee(path)
	must.OK(t, written.Reset(want))
	must.OK(t, written.Cache.Close())
	opened := cachedTee(path).Cache
	defer opened.Close()
	check("the cache", opened.Load()[0])
}

// The pool sees three times as many different ports as it may keep. It must stay within its limit, and never change a port.
func TestPoolOfPortsIsBounded(t *testing.T) {
	var pool portPool
	for number := range uint16(3 * maxPooledPorts) {
		r := setWithPorts("web", number+1)
		pool.share([]catalog.Record{r})
		if got := r.Set.Endpoints[0].Ports["http"]; got != number+1 {
			t.Fatalf("port %d has become %d", number+1, got)
		}
	}
	if len(pool.overrides) > maxPooledPorts {
		t.Errorf("the pool has %d maps, want at most %d", len(pool.overrides), maxPooledPorts)
	}
}

// The most endpoints with the longest IDs are valid field by field, but together exceed maxRecordBytes.
func TestRecordThatIsTooLargeIsRefusedInASnapshot(t *testing.T) {
	large := setWithPorts("web", make([]uint16, maxEndpoints)...)
	for i := range large.Set.Endpoints {
		large.Set.Endpoints[i].ID = fmt.Sprintf("%0*d", maxName, i)
	}
	f := newFollower()
	f.connect("eu")
	version := &pb.Version{Epoch: 1, Seq: 1}
	must.OK(t, f.handle(&pb.WatchEvent{Event: &pb.WatchEvent_Hello{Hello: &pb.Hello{Region: "eu", Version: version}}}))
	must.OK(t, f.handle(&pb.WatchEvent{
		Event: &pb.WatchEvent_SnapshotBegin{SnapshotBegin: &pb.SnapshotBegin{Version: version, Records: 1}},
	}))
	chunk := &pb.SnapshotChunk{Records: []*pb.Record{RecordToPB(&large)}}
	err := f.handle(&pb.WatchEvent{Event: &pb.WatchEvent_SnapshotChunk{SnapshotChunk: chunk}})
	if want := fmt.Sprint("bytes, expected at most ", maxRecordBytes); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want one with %q", err, want)
	}
}
