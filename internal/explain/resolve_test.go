package operator

import (
	"testing"

	"github.com/federator/federator/locality"
)

// Each stands in a cell of a table, on every line of its priority.
func TestReasonsOfPrioritiesAreShort(t *testing.T) {
	for _, p := range []locality.Priority{{Panic: true}, {}, {Health: 100}, {Health: 100, Load: 100}} {
		for i := range uint32(2) {
			if reason := loadReason(i, &p); reason == "" || len(reason) > 48 {
				t.Errorf("priority %d, %+v: expected a reason of at most 48 letters, found %q", i, p, reason)
			}
		}
	}
}
