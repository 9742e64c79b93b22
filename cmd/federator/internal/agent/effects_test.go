package agent

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

func shownProblems(t *testing.T, found *pb.CheckResponse) string {
	var text strings.Builder
	p := output.NewPrinter(&text)
	showProblems(p, found, false)
	if err := p.End(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// A paused replica has made its region look isolated. That error must appear beneath its cause, without its own advice. CausedBy
// refers to the cause by its label, so the link must survive AddContext, which prefixes the subjects.
func TestShowProblemsListsEffectsBeneathTheirCause(t *testing.T) {
	found := &pb.CheckResponse{Problems: []*pb.Problem{
		{Severity: "error", Code: "isolated", Subject: "region west", Found: "no answer", Action: "open the firewall",
			CausedBy: "replica west-0 (replica-paused)"},
		{Severity: "warning", Code: "disk-low", Subject: "replica west-0", Found: "1% is free"},
		{Severity: "warning", Code: "replica-paused", Subject: "replica west-0", Action: "give it CPU"},
	}}
	for _, p := range found.GetProblems() {
		AddContext(&cobra.Command{}, "us", "", p)
	}
	// A cause is as urgent as its worst effect, so replica-paused comes before disk-low.
	const want = `WARNING: context us: replica west-0 (replica-paused)
  do:  give it CPU
  this has probably caused:
    ERROR: context us: region west (isolated): no answer

WARNING: context us: replica west-0 (disk-low)
  found:  1% is free

1 error, 2 warnings
`
	if got := shownProblems(t, found); got != want {
		t.Errorf("expected\n%s\nfound\n%s", want, got)
	}
}

// The agent reports degraded health, but no problem. The summary must not claim that there are none.
func TestShowProblemsNeverReportsNoneWhileDegraded(t *testing.T) {
	got := shownProblems(t, &pb.CheckResponse{
		Health:        "degraded",
		HealthReasons: []string{"service shop/web: endpoints that are not healthy: 1 of 3"},
	})
	if strings.Contains(got, "no problems") || !strings.Contains(got, "shop/web") {
		t.Errorf("expected the degraded service instead of \"no problems\", found\n%s", got)
	}
}
