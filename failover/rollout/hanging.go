package rollout

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/signals/loadreport"
)

// A caller without a deadline never reports a request that hangs as an error. All that shows is the number of requests that
// are waiting. Those may also be streams, so the number only means something beside that of the stable version.
const (
	// piledUpAfter is how long requests may pile up. The counts are the peaks of 15 s, which a pause must not outlast.
	piledUpAfter = 30 * time.Second
	// blockedAfter is how long the new version may answer nothing while a request waits, however little traffic there is.
	blockedAfter = 10 * time.Minute
)

// PiledUp reports whether the step would fail if the unanswered requests of both versions failed.
func PiledUp(a canary.Analysis, o Observation) bool {
	unanswered := func(waiting uint64, answered loadreport.Rows) canary.Measurement {
		all := float64(waiting + answered.Total().Requests)
		return canary.Measurement{ErrorRate: float64(waiting) / max(1, all), Samples: all}
	}
	c := calljudge.Comparison{Subject: unanswered(o.CanaryWaiting, o.Step.Canary), Reference: unanswered(o.StableWaiting, o.Step.Stable)}
	if o.Percent == 100 { // all streams move to the new version, and their number may grow
		if o.BaselineLost || o.Baseline.Requests == 0 {
			return false
		}
		c.Reference = unanswered(2*o.Baseline.Waiting, o.Step.Canary)
		c.Reference.Samples = max(c.Reference.Samples, o.Baseline.Samples)
	}
	return c.Worse(a.MaxErrorIncreasePercent.Fraction(), certain)
}

// blocked reports whether the new version has stopped answering while requests wait for it. A caller that waits for each
// answer sends no further requests, so none pile up.
func blocked(o Observation) bool {
	due := o.Baseline.PerSecond * float64(o.Percent) / 100
	tooLong := isUnanswered(o, due, lateOutageAfter) || o.UnansweredFor >= blockedAfter
	return tooLong && o.CanaryWaiting > 2*o.StableWaiting
}

// hangFailure says how the waiting requests prove that the new version is bad, or returns "".
func hangFailure(o Observation) string {
	switch {
	case o.PiledUpFor >= piledUpAfter:
		return fmt.Sprintf("%s, and have piled up for %s", describeWaiting(o), o.PiledUpFor.Round(time.Second))
	case blocked(o):
		return fmt.Sprintf("%s, and it has answered none in %s", describeWaiting(o), o.UnansweredFor.Round(time.Second))
	}
	return ""
}

func describeWaiting(o Observation) string {
	stable := o.StableWaiting
	if o.Percent == 100 {
		stable = o.Baseline.Waiting
	}
	return fmt.Sprintf("%d requests to the new version are still waiting for an answer (the stable version: %d)", o.CanaryWaiting, stable)
}
