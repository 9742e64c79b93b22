package imports

import (
	"errors"
	"slices"
	"time"

	"github.com/federator/federator/kube"
)

// Status is the state of the cluster's imports, as seen by this replica.
type Status struct {
	// Writer is true if this replica writes the imports. Holder is the last known holder of the Lease, or "".
	Writer bool
	Holder string
	// Unanswered is when the API server stopped responding, or zero. Refused is why it denies
	// access to the writer's Lease. Unknown describes a required kind that it does not serve.
	Unanswered       time.Time
	Refused, Unknown string
	// These fields are set only on the writer. Imports counts the imported services. Behind counts those that are not
	// updated because a previous writer had newer data than this replica. BehindSince is when the longest such wait began.
	// Foreign lists the unmanaged objects that block imports, and Contested the objects that
	// another controller keeps reverting.
	Imports, Behind    int
	BehindSince        time.Time
	Foreign, Contested []string
}

// Status returns the current state of the imports.
func (w *Writer) Status() Status {
	s := Status{Writer: w.Leading(), Unanswered: w.StaleSince()}
	w.api.mu.Lock()
	s.Holder, s.Refused = w.api.holder, w.api.refusal
	w.api.mu.Unlock()
	for _, n := range w.needed {
		if since, err := w.lacking(n.resource); errors.Is(err, kube.ErrNotInstalled) && time.Since(since) >= startupWait {
			s.Unknown = err.Error()
		}
	}
	w.stats.mu.Lock()
	defer w.stats.mu.Unlock()
	for _, e := range w.stats.services {
		s.Imports += btoi(e.imported)
		if e.behind != "" {
			s.Behind++
			if s.BehindSince.IsZero() || e.since.Before(s.BehindSince) {
				s.BehindSince = e.since
			}
		}
		s.Foreign = append(s.Foreign, separated(e.foreign)...)
		s.Contested = append(s.Contested, separated(e.contested)...)
	}
	slices.Sort(s.Foreign)
	slices.Sort(s.Contested)
	return s
}
