package diagnose

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/source/probe"
)

// firstResultWithin is how much longer than the interval of its health check a service may be without a result.
const firstResultWithin = 20 * time.Second

// maxEndpointErrors limits the endpoints whose last error is kept.
const maxEndpointErrors = 10_000

// HealthChecks remembers why this replica's health checks fail, and since when services have been without a result.
// The zero value is ready, and safe for concurrent use.
type HealthChecks struct {
	mu           sync.Mutex
	failed       map[catalog.SetKey]failedCheck
	byEndpoint   map[probe.Key]failedCheck
	unknownSince map[catalog.ServiceName]time.Time
}

type failedCheck struct {
	address string
	err     error
	expires time.Time // if no newer failure has replaced this one by then, the check passes again
}

// NoteFailure keeps the error of a check.
// Successes are not reported, so the error expires after two more checks would have ended, plus a margin.
func (h *HealthChecks) NoteFailure(t probe.Target, err error, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed == nil {
		h.failed = map[catalog.SetKey]failedCheck{}
		h.byEndpoint = map[probe.Key]failedCheck{}
	}
	h.failed[t.Set] = failedCheck{t.Address, err, now.Add(2*t.Check.Interval + t.Check.Timeout + firstResultWithin)}
	if _, known := h.byEndpoint[t.Key]; known || len(h.byEndpoint) < maxEndpointErrors {
		h.byEndpoint[t.Key] = h.failed[t.Set]
	}
}

// CheckErrorsOf returns the last errors of a service's endpoints, by their IDs.
func (h *HealthChecks) CheckErrorsOf(name catalog.ServiceName) map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	errors := map[string]string{}
	for key, f := range h.byEndpoint {
		if key.Set.Service == name {
			errors[key.Endpoint] = f.err.Error()
		}
	}
	return errors
}

// Examine implements [feature.Snapshot]. It finds nothing by itself, and forgets what is outdated.
func (h *HealthChecks) Examine(facts *feature.Facts) []feature.Problem {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.failed, func(_ catalog.SetKey, f failedCheck) bool { return facts.Now.After(f.expires) })
	maps.DeleteFunc(h.byEndpoint, func(_ probe.Key, f failedCheck) bool { return facts.Now.After(f.expires) })
	return nil
}

// CheckErrors implements [feature.CheckErrorSource].
func (h *HealthChecks) CheckErrors() map[catalog.SetKey]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[catalog.SetKey]string{}
	for set, f := range h.failed {
		all[set] = fmt.Sprintf("%s: %.300q", f.address, f.err.Error())
	}
	return all
}

// overdue takes all services that have no result, and returns those that should have one by now.
func (h *HealthChecks) overdue(unknown []*catalog.Service, now time.Time) (late []*catalog.Service) {
	h.mu.Lock()
	defer h.mu.Unlock()
	earlier := h.unknownSince
	h.unknownSince = map[catalog.ServiceName]time.Time{}
	for _, s := range unknown {
		since, known := earlier[s.Name]
		if !known {
			since = now
		}
		h.unknownSince[s.Name] = since
		var interval time.Duration
		for _, b := range s.Backends {
			if b.Set.Check != nil {
				interval = max(interval, b.Set.Check.Interval)
			}
		}
		if now.Sub(since) >= interval+firstResultWithin {
			late = append(late, s)
		}
	}
	return late
}
