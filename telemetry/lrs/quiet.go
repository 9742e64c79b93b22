package lrs

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
)

// Quiet says that a client has had no answer from a service since its previous report.
//
// gRPC does not report calls that reach no endpoint, so a version that refuses connections causes only silence.
// Clients that have lost their replica report nothing either. Quiet tells the two apart: it comes only from a
// connection that has reported requests to the service, and that is still open.
type Quiet struct {
	Service catalog.ServiceName
	// Expected is how many requests the client would have sent meanwhile, at its average rate.
	Expected float64
}

// provenOpenAfter is when the server's keepalive would have closed a connection whose client has vanished.
const provenOpenAfter = 45 * time.Second

// callHistory has the requests that one connection has reported.
type callHistory struct {
	open openRequests

	mu sync.Mutex
	// reportedAt is the time of the last report, and reviewedAt that of the last call of quiet.
	reportedAt, reviewedAt time.Time
	services               map[catalog.ServiceName]calls
}

type calls struct {
	first, last time.Time
	requests    uint64
}

func newCallHistory(now time.Time) *callHistory {
	return &callHistory{reportedAt: now, reviewedAt: now, services: map[catalog.ServiceName]calls{}}
}

// note remembers the requests in a report.
func (h *callHistory) note(loads []Load, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range loads {
		c, known := h.services[loads[i].Service]
		if loads[i].Mirrored || loads[i].Local || !known && len(h.services) >= maxRememberedCalls {
			continue
		}
		if !known {
			c.first = now.Add(-slowReports)
		}
		h.services[loads[i].Service] = calls{c.first, now, c.requests + loads[i].Requests}
	}
	h.reportedAt = now
}

// quiet returns the services with a rollout from which the client has had no answer since the previous call.
func (h *callHistory) quiet(known *catalog.Catalog, now time.Time) (all []Quiet) {
	h.mu.Lock()
	defer h.mu.Unlock()
	period := min(now.Sub(h.reviewedAt), slowReports)
	h.reviewedAt = now
	for service, c := range h.services {
		if now.Sub(c.last) > rememberCallsFor {
			delete(h.services, service)
		} else if c.last.Before(now) && known.RollingOut(service) {
			all = append(all, Quiet{service, float64(c.requests) * period.Seconds() / c.last.Sub(c.first).Seconds()})
		}
	}
	return all
}

// hasStoppedReporting reports whether a client has sent nothing for so long that its connection is known to be open.
func (h *callHistory) hasStoppedReporting(now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return now.Sub(h.reportedAt) > provenOpenAfter
}

// restartedStreams keeps the histories of the streams that the replica has ended in order to change their
// interval, until their connections open the next stream. The zero value is ready to use.
type restartedStreams struct {
	mu        sync.Mutex
	histories map[streamOrigin]restartedStream
}

type streamOrigin struct {
	identity string
	from     netip.AddrPort
}

type restartedStream struct {
	history *callHistory
	at      time.Time
}

func (r *restartedStreams) keep(origin streamOrigin, h *callHistory, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.histories == nil {
		r.histories = map[streamOrigin]restartedStream{}
	}
	r.histories[origin] = restartedStream{h, now}
}

// take returns the history for a new stream.
func (r *restartedStreams) take(origin streamOrigin, now time.Time) *callHistory {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, known := r.histories[origin]
	if !known {
		return newCallHistory(now)
	}
	delete(r.histories, origin)
	return previous.history
}

// sweep forgets the streams whose clients have not returned.
func (r *restartedStreams) sweep(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.histories, func(_ streamOrigin, s restartedStream) bool { return now.Sub(s.at) > slowDownAfter })
}
