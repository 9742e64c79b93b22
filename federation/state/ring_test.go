// One goroutine writes 400,000 endpoints here, which takes the race detector half a minute.
//go:build !race

package state

import (
	"fmt"
	"testing"

	"github.com/federator/federator/test/support/suite"
)

// The ring holds recent deltas for readers that reconnect. Each delta here has a whole set of about 10,000 endpoints, so forty
// exceed its limit in bytes, and the oldest must be dropped.
func TestRingKeepsFewChangesOfALargeService(t *testing.T) {
	suite.Full.Require(t)
	f := newProtocol1Fixture(t)
	ids := make([]string, 10_000)
	for i := range ids {
		ids[i] = fmt.Sprint("e", i)
	}
	start := f.state.Version()
	for i := range 40 {
		f.mustApply(putSet("west-1", "file", "checkout", ids[i:]...))
	}
	held := 0
	for _, d := range f.state.ring {
		held += d.Footprint()
	}
	if held > ringBytes || held < ringBytes*9/10 {
		t.Errorf("expected nearly %d bytes, found %d bytes in %d deltas", ringBytes, held, len(f.state.ring))
	}
	if _, resumes := f.state.DeltasSince(start); resumes {
		t.Error("expected the first delta to have been dropped")
	}
}
