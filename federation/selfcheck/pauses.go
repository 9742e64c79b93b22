package selfcheck

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/wait"
)

const (
	// minPause is how long a pause must be to be reported. A busy machine causes shorter delays, which no timeout notices.
	minPause    = 500 * time.Millisecond
	pauseWindow = time.Minute
	// A replica looks every pollEvery whether to store its summary, and does so at most every storeEvery.
	pollEvery, storeEvery = 2 * time.Second, 10 * time.Second
)

// pause is a time in which the process did not run.
type pause struct {
	end    time.Time
	length time.Duration
}

// pauseLog remembers the recent pauses of a replica's clock. It is safe for concurrent use.
type pauseLog struct {
	clock *wait.Clock

	mu sync.Mutex
	// pauses are those of the window, which limits their number. The oldest comes first.
	pauses []pause
	// since is when the window last had none.
	since time.Time
}

// PauseFeature returns the loop of a replica that watches its clock, and the finding.
func PauseFeature(clock *wait.Clock, self catalog.Replica, raft feature.Raft, log *slog.Logger) feature.Feature {
	d := &pauseLog{clock: clock}
	run := func(ctx context.Context) error {
		clock.OnPause(func(length time.Duration) { d.add(pause{time.Now(), length}) })
		defer clock.Watch(wait.IdleStep)()
		d.store(ctx, catalog.ObjectKey{Kind: PausesKind, Name: self.Region + "/" + self.Name}, raft, log)
		return nil
	}
	return feature.Feature{
		Run:      []func(context.Context) error{run},
		Snapshot: func() feature.Snapshot { return d.summary(time.Now()) },
	}
}

// store keeps the replica's object current until ctx ends.
func (d *pauseLog) store(ctx context.Context, key catalog.ObjectKey, raft feature.Raft, log *slog.Logger) {
	failures := feature.ErrorLog{Log: log, Message: "could not tell other replicas whether this one is being paused; trying again", Every: pauseWindow}
	var stored time.Time
	for wait.Poll(ctx, pollEvery) {
		var err error
		switch s := d.summary(time.Now()); {
		case s.severity(time.Now()) != feature.Warning:
			err = feature.WriteIfChanged(ctx, raft, key, nil)
		case time.Since(stored) >= storeEvery:
			if err = feature.WriteIfChanged(ctx, raft, key, s); err == nil {
				stored = time.Now()
			}
		}
		failures.Note(ctx, err)
	}
}

func (d *pauseLog) add(p pause) {
	if p.length < minPause {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forget(p.end)
	if len(d.pauses) == 0 {
		d.since = p.end.Add(-p.length)
	}
	d.pauses = append(d.pauses, p)
}

func (d *pauseLog) forget(now time.Time) {
	d.pauses = slices.DeleteFunc(d.pauses, func(p pause) bool { return now.Sub(p.end) > pauseWindow })
}

func (d *pauseLog) summary(now time.Time) (s Pauses) {
	d.clock.Now() // after a pause, a waiting check can get here before the clock's timer has fired
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forget(now)
	for _, p := range d.pauses {
		s.Since = d.since
		s.Last = p.end
		s.Period = p.end.Sub(d.pauses[0].end) + d.pauses[0].length
		s.Count++
		s.Total += p.length
		s.Longest = max(s.Longest, p.length)
	}
	return s
}
