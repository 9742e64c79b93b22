// One goroutine writes 400,000 endpoints here, which takes the race detector half a minute.
//go:build !race

package state

import (
	"fmt"
	"testing"
)

// Each delta holds the whole set of about 10,000 endpoints. Forty of them exceed ringBytes long before ringDeltas is reached.
func TestRingKeepsFewChangesOfALargeService(t *testing.T) {
	f := newFoundedFixture(t)
	ids := make([]string, 10_000)
	for i := range ids {
		ids[i] = fmt.Sprint("e", i)
	}
	start := f.s.Version()
	for i := range 40 {
		f.accept(putSet("west-1", "file", "checkout", ids[i:]...))
	}
	held := 0
	for _, d := range f.s.ring {
		held += d.Footprint()
	}
	if _, resumes := f.s.DeltasSince(start); resumes || held > ringBytes || held < ringBytes*9/10 {
		t.Errorf("expected nearly %d bytes and the first change forgotten, found %d bytes in %d deltas", ringBytes, held, len(f.s.ring))
	}
}
