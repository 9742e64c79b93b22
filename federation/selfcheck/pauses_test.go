package selfcheck

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

func TestSeverityOfPauses(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		// The process is paused so many times, runs for a second after each, and then runs for after.
		times         int
		length, after time.Duration
		want          string
	}{
		"a busy machine":              {times: 100, length: 400 * time.Millisecond},
		"one short pause":             {times: 1, length: s},
		"one long pause":              {times: 1, length: 20 * s, want: "info"},
		"one long pause, a while ago": {times: 1, length: 20 * s, after: 20 * s},
		"the first of many":           {times: 2, length: 3 * s, want: "info"},
		"many":                        {times: 100, length: 3 * s, want: "warning"},
		"many, just over":             {times: 100, length: 3 * s, after: 20 * s, want: "warning"},
		"many, a while ago":           {times: 100, length: 3 * s, after: 30 * s},
	} {
		t.Run(name, func(t *testing.T) {
			d := pauseLog{clock: new(wait.Clock)}
			began := time.Unix(1e9, 0)
			now := began
			for range c.times {
				d.add(pause{now.Add(c.length), c.length})
				now = now.Add(c.length + s)
			}
			now = now.Add(c.after)
			found := d.summary(now)
			if got := found.severity(now); got != c.want || c.want != "" && !found.Since.Equal(began) {
				t.Errorf("expected %q since %v, found %q for %+v", c.want, began, got, found)
			}
		})
	}
}

func TestSummaryHasAPauseBeforeTheClocksTimerFires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var skipped time.Duration
		clock := &wait.Clock{Source: func() time.Time { return time.Now().Add(skipped) }}
		f := PauseFeature(clock, catalog.Replica{}, nil, nil)
		go func() { _ = f.Run[0](t.Context()) }()
		synctest.Wait()
		skipped = 5*time.Second + wait.IdleStep
		now := time.Now()
		want := Pauses{Since: now.Add(-5 * time.Second), Last: now, Period: 5 * time.Second, Count: 1, Total: 5 * time.Second, Longest: 5 * time.Second}
		if got := f.Snapshot(); got != want {
			t.Errorf("expected %+v, found %+v", want, got)
		}
	})
}
