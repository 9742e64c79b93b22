package envoystats

import (
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// An Envoy without CPU cannot tell that it was the slow one: it finds that its callers have given up. But its reports are late.
// The calls that have queued up meanwhile are in the late report, or in the next one.
const (
	// maxDelay is how much longer than the interval the period of a report may be.
	maxDelay = time.Second
	// pauseEffect is how long after a late report the calls that ended for lack of time are blamed on their Envoy.
	pauseEffect = ir.SignalsInterval + ir.SignalsInterval/2
)

// isLate reports whether the sender was paused when a series was due.
func (m *fullMetric) isLate() bool {
	return m.isDelta && m.start > 0 && time.Duration(m.end-m.start) > ir.SignalsInterval+maxDelay
}

// Pauses follows the messages on one connection of an Envoy.
type Pauses struct {
	// first and late are when the first message arrived, and the last one that was late.
	first, late atomic.Pointer[time.Time]
}

// Affects notes a message, and reports whether it needs [BlamePause] because it is late or follows a late one.
func (p *Pauses) Affects(late bool, now time.Time) bool {
	if first := p.first.Load(); first == nil {
		p.first.Store(&now)
	} else if late && now.Sub(*first) > ir.SignalsInterval { // the period of an Envoy's first messages includes its start
		p.late.Store(&now)
	}
	last := p.late.Load()
	return last != nil && now.Sub(*last) < pauseEffect
}

// BlamePause moves the requests of a report that ended for lack of time to the caller's side.
func BlamePause(report *signals.Report) {
	for i := range report.Rows {
		row := &report.Rows[i]
		switch row.Cause {
		case signals.CallerLeft, signals.NoAnswer, signals.DeadlineExceeded:
			row.Kind, row.Cause, row.Errors = signals.CallerFault, signals.CallerProxy, row.Requests()
			row.Version, row.Locality, row.Cluster, row.Encryption = row.Service, catalog.Locality{}, "", ""
		}
	}
}
