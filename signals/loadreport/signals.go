package loadreport

import "time"

// A signal is a row that counts no finished requests. It tells a rollout what the counts cannot.
// Signals travel between the replicas of a region like other rows, but are stored apart, so that no
// query, summary or metric has them. A signal has no locality.
const (
	// Quiet says that a client which has called the service is still reporting, and has had no answer
	// from it since its previous report. Requests is how many requests it would have sent at its
	// usual rate, in units of 1/[QuietScale].
	Quiet ClientKind = "quiet"
	// Waiting says how many of a client's requests to a version were unanswered when it reported.
	Waiting ClientKind = "waiting"

	QuietScale = 1000
)

func (k ClientKind) isSignal() bool { return k == Quiet || k == Waiting }

// Signals returns the signals of one kind that the region's clients have sent.
func (s *Store) Signals(kind ClientKind, q Query) Usage {
	u := s.readSorted(s.signals, q)
	u.Rows = u.Rows.Where(func(k Key) bool { return k.Kind == kind })
	return u
}

// ReceiveSignals stores the signals in one report of a client of this replica. It may change rows.
func (x *Service) ReceiveSignals(rows Rows) {
	now := time.Now()
	rows = x.Store.admit(x.Store.signals, now, rows)
	x.journal.addEach(now, len(rows), rows.entry)
}
