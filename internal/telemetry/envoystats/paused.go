package envoystats

import (
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/xds/ir"
)

// An Envoy without CPU cannot tell that it was the slow one: it finds that its callers have given up. But its reports are late.
// The calls that have queued up meanwhile are in the late report, or in the next one.
const (
	// maxDelay is how much longer than the interval the period of a report may be.
	maxDelay = time.Second
	// PauseEffect is how long after a late report the calls that ended for lack of time are blamed on their Envoy.
	PauseEffect = ir.SignalsInterval + ir.SignalsInterval/2
)

// isLate reports whether the sender was paused when a series was due.
func (m *metric) isLate() bool {
	return m.isDelta && m.start > 0 && time.Duration(m.end-m.start) > ir.SignalsInterval+maxDelay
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
