package rotator

import (
	"testing"
	"time"
)

// Version 2 is first seen at 0 s, and version 3 at 6 s. Each is due after its own grace period of 5 s.
func TestSpreadKeyringWaitsForGracePeriod(t *testing.T) {
	var s spreadKeyring
	at := time.Now()
	for _, step := range []struct {
		version uint64
		after   time.Duration
		due     bool
	}{{2, 0, false}, {2, 4 * time.Second, false}, {2, 5 * time.Second, true}, {3, 6 * time.Second, false}, {3, 11 * time.Second, true}} {
		if due := s.heldFor(step.version, at.Add(step.after), 5*time.Second); due != step.due {
			t.Errorf("version %d after %s: expected %v, found %v", step.version, step.after, step.due, due)
		}
	}
}
