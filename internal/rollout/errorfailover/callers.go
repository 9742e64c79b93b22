package errorfailover

import "github.com/federator/federator/internal/signals/loadreport"

// onlyOneCallerFails reports whether there are several callers, and all but the worst stay within
// half of the threshold. The mean alone would let one caller that always fails, plus a single
// routine error of another, exceed a threshold of 50 %.
func onlyOneCallerFails(rows loadreport.Rows, threshold float64) bool {
	callers := loadreport.GroupBy(rows, func(k loadreport.Key) string { return k.Caller })
	var sum, worst float64
	for _, own := range callers {
		rate := own.Total().ErrorRate()
		sum, worst = sum+rate, max(worst, rate)
	}
	return len(callers) > 1 && (sum-worst)/float64(len(callers)-1) <= threshold/2
}
