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
	// pauseTick is the interval of heartbeats, so the two share their wake-ups.
	pauseTick = 200 * time.Millisecond
	// minPause is how late a tick must be to count. A busy machine causes shorter delays, which no timeout notices.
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

// PauseDetector measures how late its ticks are. The zero value is ready, and safe for concurrent use.
type PauseDetector struct {
	mu   sync.Mutex
	last time.Time
	// pauses are those of the window, which limits their number. The oldest comes first.
	pauses []pause
	// since is when the window last had none.
	since time.Time
}

// Feature returns the loops of a replica, and the finding.
func (d *PauseDetector) Feature(self catalog.Replica, raft feature.Raft, log *slog.Logger) feature.Feature {
	measure := func(ctx context.Context) error {
		for d.Tick(time.Now()); wait.Poll(ctx, pauseTick); {
			d.Tick(time.Now())
		}
		return nil
	}
	store := func(ctx context.Context) error {
		d.store(ctx, catalog.ObjectKey{Kind: PausesKind, Name: self.Region + "/" + self.Name}, raft, log)
		return nil
	}
	return feature.Feature{
		Run:      []func(context.Context) error{measure, store},
		Snapshot: func() feature.Snapshot { return d.Summary(time.Now()) },
	}
}

// store keeps the replica's object current until ctx ends.
func (d *PauseDetector) store(ctx context.Context, key catalog.ObjectKey, raft feature.Raft, log *slog.Logger) {
	failures := feature.ErrorLog{Log: log, Message: "could not tell other replicas whether this one is being paused; trying again", Every: pauseWindow}
	var stored time.Time
	for wait.Poll(ctx, pollEvery) {
		var err error
		switch s := d.Summary(time.Now()); {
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

// Tick notes that the process runs.
func (d *PauseDetector) Tick(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pauses, d.since = d.upTo(now)
	d.last = now
}

// upTo returns the pauses of the window, including one that delays the next tick until now.
func (d *PauseDetector) upTo(now time.Time) (pauses []pause, since time.Time) {
	pauses = slices.DeleteFunc(slices.Clone(d.pauses), func(p pause) bool { return now.Sub(p.end) > pauseWindow })
	since = d.since
	if len(pauses) == 0 {
		since = d.last
	}
	if late := now.Sub(d.last) - pauseTick; !d.last.IsZero() && late >= minPause {
		pauses = append(pauses, pause{now, late})
	}
	return pauses, since
}

// Summary describes the pauses up to a time. After a pause, a waiting check can call it before the next tick.
func (d *PauseDetector) Summary(now time.Time) (s Pauses) {
	d.mu.Lock()
	defer d.mu.Unlock()
	pauses, since := d.upTo(now)
	for _, p := range pauses {
		s.Since = since
		s.Last = p.end
		s.Period = p.end.Sub(pauses[0].end) + pauses[0].length
		s.Count++
		s.Total += p.length
		s.Longest = max(s.Longest, p.length)
	}
	return s
}
