package grpcbuffers

import (
	"testing"

	"google.golang.org/grpc/mem"
)

func TestInstallLimitsABufferToTwiceItsMessage(t *testing.T) {
	Install()
	pool := mem.DefaultBufferPool()
	for _, size := range []int{1500, 40 << 10, 300 << 10, 16 << 20, 3 << 20} {
		buffer := pool.Get(size)
		if len(*buffer) != size || cap(*buffer) > 2*size {
			t.Errorf("for %d bytes, got the length %d and the capacity %d", size, len(*buffer), cap(*buffer))
		}
		pool.Put(buffer)
	}
}
