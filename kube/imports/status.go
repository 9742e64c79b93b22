package imports

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
)

// Status is the state of the cluster's imports, as seen by this replica.
type Status struct {
	// Writer is true if this replica writes the imports. Holder is the last known holder of the Lease, or "".
	Writer bool
	Holder string

	Unanswered time.Time // when the API server stopped responding, or zero
	Refused    string    // why the API server denies access to the writer's Lease
	Unknown    string    // describes a required kind that the API server does not serve

	// The remaining fields are set only on the writer.
	Imports     int       // the number of imported services
	Behind      int       // how many services are not updated, because a previous writer had newer data than this replica
	BehindSince time.Time // when the longest such wait began
	Foreign     []string  // the unmanaged objects that block imports
	Contested   []string  // the objects that another controller keeps reverting
	// Rejected has the API server's reason for each service whose write it keeps refusing.
	Rejected map[catalog.ServiceName]string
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
	s.Rejected = maps.Clone(w.stats.rejected)
	slices.Sort(s.Foreign)
	slices.Sort(s.Contested)
	return s
}
