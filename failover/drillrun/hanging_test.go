package drillrun

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/signals"
)

func TestStandbyThatNeverAnswersAbortsTheDrill(t *testing.T) {
	const second = 1000
	for name, test := range map[string]struct {
		waits signals.Saturation
		share float64
		want  drill.Verdict
	}{
		"requests pile up":         {signals.Saturation{Waiting: 200 * second, Hanging: 200 * second}, 1, drill.Failed},
		"the only caller waits":    {signals.Saturation{Waiting: second}, 1, drill.Failed},
		"it is busy, and answers":  {signals.Saturation{Waiting: 5 * second}, 0, drill.Passed},
		"the caller stops calling": {signals.Saturation{}, 1, drill.Unproven},
	} {
		report := rehearse(t, rehearsal{hold: 50 * time.Second, rate: 10, share: test.share, until: 50 * time.Second, waits: test.waits}, 1)
		if report.Verdict != test.want {
			t.Errorf("%s: expected %s, found %s: %v", name, test.want, report.Verdict, report.Why)
		} else if worse := report.Regions[1].Calls.Worse; test.want == drill.Failed && (!worse[0].MayAbort() || !strings.Contains(report.Why[0], "does not answer")) {
			t.Errorf("%s: expected a finding that aborts the drill, found %v", name, worse)
		}
	}
}
