package kube

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// warningLog records the logged warnings.
type warningLog []string

func (h *warningLog) HandleWarningHeaderWithContext(_ context.Context, code int, _, text string) {
	*h = append(*h, fmt.Sprint(code, " ", text))
}

func TestWarningOfTheAPIServerIsLoggedOnceAnHour(t *testing.T) {
	const warnCode, noAgent = 299, "-" // as in every Warning header of the API server
	var log warningLog
	now := time.Date(2026, 11, 26, 0, 0, 0, 0, time.UTC)
	w := newWarnings()
	w.log, w.now = &log, func() time.Time { return now }
	// The warning about "a" is logged at 0 and after one hour. That about "b" has a limit of its own.
	for _, at := range []time.Duration{0, time.Minute, 59 * time.Minute, time.Hour, 2*time.Hour - time.Second} {
		now = time.Date(2026, 11, 26, 0, 0, 0, 0, time.UTC).Add(at)
		w.HandleWarningHeaderWithContext(t.Context(), warnCode, noAgent, `unknown field "a"`)
	}
	w.HandleWarningHeaderWithContext(t.Context(), warnCode, noAgent, `unknown field "b"`)
	if diff := cmp.Diff(warningLog{`299 unknown field "a"`, `299 unknown field "a"`, `299 unknown field "b"`}, log); diff != "" {
		t.Error(diff)
	}

	// Many different warnings must not use unbounded memory.
	for i := range 1000 {
		w.HandleWarningHeaderWithContext(t.Context(), warnCode, noAgent, fmt.Sprint(i))
	}
	if len(w.lastLogged) > maxWarnings {
		t.Errorf("expected at most %d warnings to be remembered, found %d", maxWarnings, len(w.lastLogged))
	}
}
