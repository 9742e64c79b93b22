package state

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"
)

// largeState is 100,000 endpoint sets of ten endpoints.
func largeState(b *testing.B) *State {
	f := &fixture{t: b, state: NewState(), now: testTime}
	f.mustApply(createUSWest())
	endpointIDs := make([]string, 10)
	for i := range endpointIDs {
		endpointIDs[i] = fmt.Sprint("endpoint-", i)
	}
	for i := range 1000 {
		cmd := &PutSets{Cluster: "west-1", Source: "file"}
		for j := range 100 {
			cmd.Upserts = append(cmd.Upserts, set("west-1", "file", fmt.Sprintf("s-%d-%d", i, j), endpointIDs...))
		}
		f.mustApply(cmd)
	}
	return f.state
}

func BenchmarkLargeState(b *testing.B) {
	s := largeState(b)
	var snap bytes.Buffer
	if err := s.WriteSnapshot(&snap); err != nil {
		b.Fatal(err)
	}
	b.Run("copy", func(b *testing.B) { // how long Apply waits for a snapshot
		for b.Loop() {
			s.clone()
		}
	})
	b.Run("own", func(b *testing.B) {
		for b.Loop() {
			s.Own()
		}
	})
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			if err := s.WriteSnapshot(io.Discard); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("read", func(b *testing.B) {
		for b.Loop() {
			if _, err := ReadSnapshot(bytes.NewReader(snap.Bytes())); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkWrites measures the latency of sequential and concurrent writes in a region of three replicas.
func BenchmarkWrites(b *testing.B) {
	r := newRegion(b, func(o *Options) { o.Timing.Heartbeat = 2 * time.Second }) // avoids elections on a busy machine
	r.startThreeVoters()
	_, leader := r.awaitLeader()
	var n atomic.Int64
	write := func(b *testing.B) {
		i := n.Add(1)
		cmd := putSet("west-1", "file", fmt.Sprint("s", i%1000), fmt.Sprint("e", i))
		if _, err := leader.Propose(context.Background(), Meta{}, cmd); err != nil {
			b.Error(err)
		}
	}
	b.Run("alone", func(b *testing.B) {
		for b.Loop() {
			write(b)
		}
	})
	b.Run("many", func(b *testing.B) {
		b.SetParallelism(32)
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				write(b)
			}
		})
	})
}
