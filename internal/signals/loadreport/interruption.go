package loadreport

import "time"

// ReconnectWithin is how long clients may take to report again after they have lost their replica.
// gRPC waits up to 144 seconds before it reconnects, and as long again before it opens a new stream.
const ReconnectWithin = 5 * time.Minute

// Interrupt records that reports were lost at a time, because another replica of the region stopped
// answering or restarted, or because this one was paused.
func (s *Store) Interrupt(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at.After(s.interrupted) {
		s.interrupted = at
	}
}

// Restarted reports whether the store lacks reports from before its start, given when the region was founded.
func (s *Store) Restarted(founded time.Time) bool { return founded.Before(s.epoch) }

// Began returns the time before which the store has no reports.
func (s *Store) Began() time.Time { return s.epoch }

// Recovering reports whether clients may be missing from the reports through a fault of the replicas.
// The absence of reports then says nothing about a service. founded is when the region was founded.
func (s *Store) Recovering(founded, now time.Time) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return now.Sub(s.interrupted) < ReconnectWithin || s.Restarted(founded) && now.Sub(s.epoch) < ReconnectWithin
}
