package consensus

import (
	"time"
)

// lostAfter is how long a replica may be behind without progress before it counts as lost.
const lostAfter = 5 * time.Second

// lag detects that this replica no longer receives changes: the other replicas have committed more entries,
// and its own index does not advance.
type lag struct {
	applied uint64
	since   time.Time
	found   bool
}

// lost reports whether the replica has been behind without progress for a while. This never applies to a
// leader, which gets no index from others and has applied an entry since its election.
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
