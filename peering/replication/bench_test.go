package replication

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// receiverStream hands each event to a receiver as if it had crossed the wire.
type receiverStream struct {
	recordingStream
	b  *testing.B
	to *follower
}

func (w *receiverStream) Send(e *pb.WatchEvent) error {
	return w.to.handle(overWire(w.b, e))
}

// The benchmark serves, encodes, decodes, validates and applies a snapshot of 100,000 names with 10 endpoints each.
func BenchmarkResyncOf100000Names(b *testing.B) {
	o := newOrigin("eu", firstEpoch)
	records := make([]catalog.Record, 100_000)
	for i := range records {
		records[i] = endpointSet(fmt.Sprint("s", i), 0)
		endpoint := records[i].Set.Endpoints[0]
		for e := range 9 {
			endpoint.ID = fmt.Sprint("e", e+1)
			endpoint.Address = netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), byte(e + 1)})
			records[i].Set.Endpoints = append(records[i].Set.Endpoints, endpoint)
		}
	}
	must.OK(b, o.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 2, Seq: 1}, Records: records}))
	b.ResetTimer()
	for b.Loop() {
		to := newFollower()
		to.connect("eu")
		w, _ := newWatch(b, o, catalog.Version{}, allowDeltas)
		w.stream = &receiverStream{b: b, to: to}
		must.OK(b, w.hello())
		must.OK(b, w.catchUp(context.Background()))
		if to.Version("eu") != o.Version("eu") {
			b.Fatal("the follower has not reached the origin's version")
		}
	}
}

// The benchmark writes the same snapshot to the cache on disk.
func BenchmarkCacheOf100000Names(b *testing.B) {
	records := make([]catalog.Record, 100_000)
	for i := range records {
		records[i] = endpointSet(fmt.Sprint("s", i), 0)
	}
	for b.Loop() {
		c, err := OpenCache(b.TempDir()+"/imports.db", CacheConfig{Now: time.Now})
		must.OK(b, err)
		c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records})
		must.OK(b, c.Close())
	}
}
