package drill

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/whatifpb"
)

func TestPercentRoundsNoShareToZero(t *testing.T) {
	for ppm, want := range map[uint32]string{0: "0 %", 1: "0.0001 %", 100: "0.01 %", 500: "0.1 %", 333_333: "33.3 %"} {
		if got := percent(ppm); got != want {
			t.Errorf("%d ppm: expected %q, found %q", ppm, want, got)
		}
	}
}

func TestWhatIfShowsNoUnknownRateAsZero(t *testing.T) {
	for verdict, want := range map[string]string{whatif.OK: "0", whatif.Unknown: "unknown", whatif.Broken: "unknown"} {
		var out strings.Builder
		p := output.NewPrinter(&out)
		loss := &whatifpb.Loss{Verdict: verdict, Services: 7}
		printAnalysis(p, &whatifpb.Analysis{Factor: 1, Losses: []*whatifpb.Loss{loss}}, false)
		if err := p.End(); err != nil || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), " 7 "+want+" ") {
			t.Errorf("%s: expected the rate %s, found %s", verdict, want, &out)
		}
	}
}
