package catalog

import (
	"cmp"
	"fmt"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
)

// CallBudget says how much worse the calls of applications may get during a drill.
type CallBudget struct {
	// MaxErrorIncreasePercent is by how many percentage points the error rate of a service may rise. The default is 2.
	MaxErrorIncreasePercent canary.Percent `json:"maxErrorIncreasePercent,omitempty"`
	// MaxLatencyIncreasePercent is by how much a call may exceed the earlier 99th percentile before it is slow. The default is 100.
	MaxLatencyIncreasePercent int32 `json:"maxLatencyIncreasePercent,omitempty"`
	// RecordOnly lists worse calls in the report, but neither aborts nor fails the drill.
	RecordOnly bool `json:"recordOnly,omitempty"`
}

// validate also accepts 0, which selects the default.
func (b CallBudget) validate() error {
	const maxLatencyIncrease = 100_000
	switch {
	case b.MaxErrorIncreasePercent < 0 || b.MaxErrorIncreasePercent.Fraction() > 1:
		return fmt.Errorf("maxErrorIncreasePercent: expected 0.01 to 100, found %g", 100*b.MaxErrorIncreasePercent.Fraction())
	case b.MaxLatencyIncreasePercent < 0 || b.MaxLatencyIncreasePercent > maxLatencyIncrease:
		return fmt.Errorf("maxLatencyIncreasePercent: expected 1 to %d, found %d", maxLatencyIncrease, b.MaxLatencyIncreasePercent)
	}
	return nil
}

// The default and the limit of [Drill.WatchAfter].
const DefaultWatchAfter, MaxWatchAfter = time.Minute, 5 * time.Minute

// WatchTime returns for how long after its return the calls of a drill are judged.
func (d *Drill) WatchTime() time.Duration {
	return cmp.Or(time.Duration(d.WatchAfter), DefaultWatchAfter)
}
