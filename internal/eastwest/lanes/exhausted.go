package lanes

import (
	"time"

	"github.com/federator/federator/federation/catalog"
)

// Exhausted reports whether so few numbers are free that a port gets only its first lane, or none.
func Exhausted(lanes []catalog.Lane, now time.Time) bool {
	free, _ := freeNumbers(lanes, now)
	return len(free) <= reserve
}
