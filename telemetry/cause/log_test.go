package cause

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/signals"
)

func TestRefusalsAreLoggedOnceAMinuteAndWithinARate(t *testing.T) {
	var out strings.Builder
	log := NewLog(slog.New(slog.NewTextHandler(&out, nil)))
	now := time.Now()
	note := func(caller string, c signals.Cause) {
		row := signals.Row{Key: signals.Key{Cause: c, Rule: "deny[0]"}, Counts: signals.Counts{Status4xx: 10}}
		log.Note(signals.Report{Caller: caller, Rows: []signals.Row{row}}, now)
	}
	for range 13 {
		note("web", signals.Denied)
		note("edge", signals.EdgeDenied)
		note("web", signals.ServerError)
		now = now.Add(signals.ReportInterval)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 2 || !strings.HasSuffix(lines[0], "cause=denied rule=deny[0] count=10") || !strings.HasSuffix(lines[1], "count=120") {
		t.Errorf("expected two lines, found\n%s", &out)
	}
	for i := range 5000 {
		note(fmt.Sprint("caller-", i), signals.Denied)
	}
	if n := strings.Count(out.String(), "\n"); n > 25 || log.size > maxLogged {
		t.Errorf("found %d lines, and %d refusals in memory", n, log.size)
	}
}
