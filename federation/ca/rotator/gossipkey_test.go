package rotator

import (
	"testing"
	"time"
)

// heldFor becomes true once a version of the gossip keyring has been seen for the grace period of 5 s. A new version restarts
// that period.
func TestSpreadKeyringWaitsForGracePeriod(t *testing.T) {
	var s spreadKeyring
	at := time.Now()
	for _, step := range []struct {
		version uint64
		after   time.Duration
		due     bool
	}{
		{version: 2},
		{version: 2, after: 4 * time.Second},
		{version: 2, after: 5 * time.Second, due: true},
		{version: 3, after: 6 * time.Second},
		{version: 3, after: 11 * time.Second, due: true},
	} {
		if due := s.heldFor(step.version, at.Add(step.after), 5*time.Second); due != step.due {
			t.Errorf("version %d after %s: expected %v, found %v", step.version, step.after, step.due, due)
		}
	}
}
