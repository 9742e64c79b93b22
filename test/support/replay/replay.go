// Package replay connects a simulation to the patched runtime of test/replay. In an ordinary build its functions do nothing.
package replay

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"time"
	"unsafe"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/virtualnet"
)

// Begin makes the rest of a synctest bubble follow from FEDERATOR_SEED, and lists the network's packets in the file
// FEDERATOR_PACKETS. The caller must be the bubble's only goroutine.
func Begin(t *testing.T, network *virtualnet.Network) {
	if !patched {
		return
	}
	seed := must.Get(strconv.ParseUint(os.Getenv("FEDERATOR_SEED"), 10, 64))
	file := must.Get(os.Create(os.Getenv("FEDERATOR_PACKETS")))
	packets := bufio.NewWriter(file)
	t.Cleanup(func() {
		must.OK(t, packets.Flush())
		must.OK(t, file.Close())
	})
	began := time.Now()
	network.Observe(func(p virtualnet.Packet, payload []byte) {
		fmt.Fprintf(packets, "%.9f %s %s udp=%t %d %08x\n", time.Since(began).Seconds(), p.From, p.To, p.UDP, p.Size, crc32.ChecksumIEEE(payload))
	})
	cryptotest.SetGlobalRandom(t, seed)
	setSeed(seed)
}

// UseClock sets the caller's time.Now ahead by a changing number of nanoseconds, until it calls restore. The goroutines and timers
// that it creates in the meantime keep that clock. The monotonic clock is not affected.
func UseClock(ahead *atomic.Int64) (restore func()) {
	previous := clock()
	setClock((*int64)(unsafe.Pointer(ahead))) // the runtime cannot import sync/atomic
	return func() { setClock(previous) }
}

// ClockError returns how far the caller's time.Now is ahead.
func ClockError() time.Duration {
	if ahead := clock(); ahead != nil {
		return time.Duration(atomic.LoadInt64(ahead))
	}
	return 0
}
