package cause

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
)

const (
	// logEvery is how often the refusals of one caller by one rule are logged.
	logEvery = time.Minute
	// maxLogged limits the combinations that are remembered, and maxLoggedPerCaller those of one identity.
	maxLogged, maxLoggedPerCaller = 2_000, 50
)

// Log writes the refusals in the reports of a replica's clients to its log, at a limited rate.
type Log struct {
	log   *slog.Logger
	limit *rate.Limiter

	mu       sync.Mutex
	byCaller map[string]map[refusal]*logged
	size     int
	swept    time.Time
}

type refusal struct {
	service catalog.ServiceName
	cause   signals.Cause
	rule    string
}

// logged has the time of the latest line about a refusal, and the number since.
type logged struct {
	at    time.Time
	count uint64
}

// NewLog returns a log that writes one line a second on average.
func NewLog(log *slog.Logger) *Log {
	return &Log{log: log, limit: rate.NewLimiter(1, 20), byCaller: map[string]map[refusal]*logged{}}
}

// Note logs the refusals of a report that are due. It leaves out what a gateway answers to its visitors.
func (l *Log) Note(report signals.Report, now time.Time) {
	for i := range report.Rows {
		if row := &report.Rows[i]; row.Cause.IsRefusal() && !row.Cause.IsAtEdge() {
			l.note(report.Caller, refusal{row.Service, row.Cause, row.Rule}, row.Requests()+row.Connections, now)
		}
	}
}

func (l *Log) note(caller string, r refusal, n uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweep(now)
	last := l.byCaller[caller][r]
	if last == nil {
		if l.size >= maxLogged || len(l.byCaller[caller]) >= maxLoggedPerCaller {
			return
		}
		if l.byCaller[caller] == nil {
			l.byCaller[caller] = map[refusal]*logged{}
		}
		last = &logged{}
		l.byCaller[caller][r] = last
		l.size++
	}
	last.count += n
	if now.Sub(last.at) < logEvery || !l.limit.AllowN(now, 1) {
		return
	}
	reporter := "caller"
	if r.cause == signals.PlaintextRefused {
		reporter = "server"
	}
	l.log.Info("the mesh refused calls", reporter, caller, "service", r.service.String(), "cause", r.cause, "rule", r.rule, "count", last.count)
	*last = logged{at: now}
}

func (l *Log) sweep(now time.Time) {
	if now.Sub(l.swept) < logEvery {
		return
	}
	l.swept = now
	l.size = 0
	for caller, all := range l.byCaller {
		maps.DeleteFunc(all, func(_ refusal, last *logged) bool { return now.Sub(last.at) > 2*logEvery })
		l.size += len(all)
		if len(all) == 0 {
			delete(l.byCaller, caller)
		}
	}
}
