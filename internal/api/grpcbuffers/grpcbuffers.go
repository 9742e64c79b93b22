// Package grpcbuffers sizes the buffers in which gRPC encodes and decodes messages.
//
// gRPC's own pool has no size between 32 KiB and 1 MiB, and clears a whole buffer before each use. In a failover, a replica may send
// 40 KiB to each of 1,000 sidecars. It would clear a gigabyte for that, and hold 1 MiB for each response that waits.
package grpcbuffers

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// largest is the size of the largest buffer that is reused.
const largest = 2 << 20

// Install gives gRPC a pool with a size for each power of two. Call it at the start of the process, before any use of gRPC.
func Install() {
	var sizes []int
	for size := 256; size <= largest; size *= 2 {
		sizes = append(sizes, size)
	}
	experimental.SetDefaultBufferPool(limitedPool{mem.NewTieredBufferPool(sizes...)})
}

// limitedPool leaves larger buffers, such as those of snapshots, to the garbage collector.
type limitedPool struct{ mem.BufferPool }

func (p limitedPool) Put(buffer *[]byte) {
	if cap(*buffer) <= largest {
		p.BufferPool.Put(buffer)
	}
}
