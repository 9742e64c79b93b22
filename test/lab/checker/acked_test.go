//go:build e2e

package checker

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWriteThatIsStillReplayedIsLateAndOneThatNeverComesIsLost(t *testing.T) {
	const bound, never = 10 * time.Second, time.Hour
	for _, tt := range []struct {
		name           string
		replays, there time.Duration
		want           string
	}{
		{"there in time", 0, 5 * time.Second, "kept"},
		{"there after a silence", 0, 15 * time.Second, "late"},
		{"a long replay brings it", 50 * time.Second, 50 * time.Second, "late"},
		{"nothing moves", 0, 25 * time.Second, "lost"},
		{"the replay ends without it", 50 * time.Second, never, "lost"},
		{"the replay never ends", never, never, "lost"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			wrong := lostOrLate(t.Context(), bound, func() []Violation {
				if time.Since(began) >= tt.there {
					return nil
				}
				return []Violation{{Where: "west/west-0", Found: fmt.Sprint(min(time.Since(began), tt.replays))}}
			})
			found := "kept"
			switch {
			case len(wrong) > 0 && len(wrong[0].Due) > 0:
				found = "late"
			case len(wrong) > 0:
				found = "lost"
			}
			if found != tt.want {
				t.Errorf("%s: expected it to be %s, found it %s: %v", tt.name, tt.want, found, wrong)
			}
		})
	}
}
