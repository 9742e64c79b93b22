package consensus

import (
	"time"
)

// lostAfter is how long a replica may be behind without progress before it counts as lost.
const lostAfter = 5 * time.Second

// lag finds out whether the region goes on without this replica, whatever the reason:
// siblings have agreed on more than it has, and nothing of that arrives.
type lag struct {
	applied uint64
	since   time.Time
	found   bool
}

// lost reports whether nothing has arrived for a while. A leader is never lost: nobody
// tells it how far the region is, and it has applied something since it was elected.
func (l *lag) lost(applied, committed uint64, now time.Time) bool {
	switch {
	case applied != l.applied || committed != 0 && applied >= committed:
		*l = lag{applied: applied}
	case committed == 0: // nobody says
	case l.since.IsZero():
		l.since = now
	default:
		l.found = now.Sub(l.since) >= lostAfter
	}
	return l.found
}
