package lrs

import (
	"slices"
	"time"
)

// A load report has only counts, in which a hanging server, a long poll and a gRPC stream all look like requests that do
// not end. What came before tells them apart. A server hangs if it has answered nothing for a while, and either it used
// to answer, or new requests keep piling up. A server that has answered after a long silence gets twice as long next time.
const (
	hangingAfter = 15 * time.Second
	// hangingAtLast is for weaker evidence. It is longer than the usual long polls.
	hangingAtLast = 2 * time.Minute
	// A pile has manyWaiting requests. It has grown if they arrived in growthReports reports, over growthPeriod.
	manyWaiting   = 5
	growthReports = 3
	growthPeriod  = 10 * time.Second
	// A server used to answer if it has given fewAnswers, or for more doubtful cases manyAnswers.
	fewAnswers, manyAnswers = 3, 10
	maxArrivals             = 32
)

// progress is what one report says about the requests to one locality of a cluster.
type progress struct{ issued, successes, errors, open uint64 }

// waits follows the requests of one client to one locality of a cluster.
type waits struct {
	// arrivals says when the waiting requests were first reported, oldest first. It supposes that the oldest requests
	// end first, so some request has really waited at least as long.
	arrivals []arrival
	waiting  uint64
	// responding are the other open requests, such as WebSockets and downloads.
	responding uint64

	answers                uint64
	answeredAt, reportedAt time.Time
	// patience is twice a silence that ended with an answer, at patientAt.
	patience  time.Duration
	patientAt time.Time
}

type arrival struct {
	at       time.Time
	requests uint64
}

// note follows one report.
func (w *waits) note(p progress, envoy bool, now time.Time) {
	if p.successes > 0 {
		if p.errors == 0 { // otherwise the long waits may have ended in those
			w.learnPatience(now)
		}
		w.answers += p.successes
		w.answeredAt = now
	}
	waiting := p.open
	if envoy {
		waiting = w.unansweredOf(p)
	} else { // gRPC may omit the issued calls, and may have had calls before this stream
		p.issued = max(p.issued, minus(p.open+p.successes+p.errors, w.waiting))
	}
	before := w.waiting + p.issued
	w.waiting = waiting
	w.responding = p.open - waiting
	if p.issued > 0 {
		w.arrivals = append(w.arrivals, arrival{now, p.issued})
	}
	w.dropOldest(before - w.waiting)
	if len(w.arrivals) > maxArrivals {
		w.arrivals[2].requests += w.arrivals[1].requests
		w.arrivals = slices.Delete(w.arrivals, 1, 2)
	}
	w.reportedAt = now
}

// unansweredOf estimates how many of an Envoy's open requests wait. Envoy counts a success at the headers of the response,
// an error also for a connection without a request, and no outcome for a request whose caller has left.
func (w *waits) unansweredOf(p progress) uint64 {
	sent := w.waiting + p.issued
	unanswered := minus(sent, p.successes+p.errors)
	if !w.reportedAt.IsZero() {
		unanswered = max(unanswered, minus(p.open, w.responding+p.successes))
	}
	// In doubt a caller has left, and a long response goes on.
	return min(unanswered, sent, minus(p.open, w.responding))
}

func minus(a, b uint64) uint64 { return a - min(a, b) }

// learnPatience notes that an answer has ended a silence. The patience lasts while silences of half that length recur.
func (w *waits) learnPatience(now time.Time) {
	if now.Sub(w.patientAt) > rememberCallsFor+w.patience {
		w.patience = 0
	}
	if sinceAnswer := w.sinceAnswer(now); 4*sinceAnswer >= w.patience {
		w.patience = max(w.patience, 2*sinceAnswer)
		w.patientAt = now
	}
}

func (w *waits) dropOldest(n uint64) {
	gone := 0
	for ; gone < len(w.arrivals) && w.arrivals[gone].requests <= n; gone++ {
		n -= w.arrivals[gone].requests
	}
	w.arrivals = slices.Delete(w.arrivals, 0, gone)
	if len(w.arrivals) > 0 {
		w.arrivals[0].requests -= n
	}
}

// longest returns how long some request has waited at least.
func (w *waits) longest(now time.Time) time.Duration {
	if len(w.arrivals) == 0 {
		return 0
	}
	return now.Sub(w.arrivals[0].at)
}

// sinceAnswer returns for how long requests have waited while none was answered.
func (w *waits) sinceAnswer(now time.Time) time.Duration {
	return min(w.longest(now), now.Sub(w.answeredAt))
}

// hangs reports whether the server has stopped answering. streams is true if a healthy call may stay unanswered for ever.
func (w *waits) hangs(streams bool, now time.Time) bool {
	sinceAnswer := w.sinceAnswer(now)
	if sinceAnswer < max(hangingAfter, w.patience) {
		return false
	}
	many := w.waiting >= manyWaiting
	grown := many && len(w.arrivals) >= growthReports && w.arrivals[len(w.arrivals)-1].at.Sub(w.arrivals[0].at) >= growthPeriod
	if streams {
		return grown && w.answers >= fewAnswers
	}
	usedToAnswer := w.answers >= manyAnswers
	return grown || many && usedToAnswer || sinceAnswer >= hangingAtLast && (many || usedToAnswer)
}

// isForgotten reports whether the client has not called the locality for a long time.
func (w *waits) isForgotten(now time.Time) bool {
	return now.Sub(w.reportedAt) > rememberCallsFor+w.patience
}

// abandon notes a report that omits the locality, which means that no request is open.
func (w *waits) abandon() {
	w.arrivals = nil
	w.waiting = 0
	w.responding = 0
}
