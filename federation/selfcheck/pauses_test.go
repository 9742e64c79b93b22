package selfcheck

import (
	"testing"
	"time"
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
			var d PauseDetector
			now := time.Unix(1e9, 0)
			run := func(length time.Duration) {
				for range length / pauseTick {
					now = now.Add(pauseTick)
					d.Tick(now)
				}
			}
			run(s)
			began := now
			for range c.times {
				now = now.Add(c.length)
				run(s)
			}
			run(c.after)
			found := d.Summary(now)
			if got := found.severity(now); got != c.want || c.want != "" && !found.Since.Equal(began) {
				t.Errorf("expected %q since %v, found %q for %+v", c.want, began, got, found)
			}
		})
	}
}

func TestSummaryHasAPauseBeforeTheNextTick(t *testing.T) {
	var d PauseDetector
	began := time.Unix(1e9, 0)
	d.Tick(began)
	now := began.Add(5*time.Second + pauseTick)
	want := Pauses{Since: began, Last: now, Period: 5 * time.Second, Count: 1, Total: 5 * time.Second, Longest: 5 * time.Second}
	if got := d.Summary(now); got != want {
		t.Errorf("expected %+v, found %+v", want, got)
	}
}
