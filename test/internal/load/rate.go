package load

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Trial is a period of calls at a constant rate, which tests whether the 99th percentile of their latency stays under a limit.
type Trial struct {
	// Rate is in calls a second.
	Rate float64
	// The latency of the calls in WarmUp does not count. Length follows it without a pause.
	WarmUp, Length time.Duration
	Limit          time.Duration
}

// Run begins every call when it is due, whether or not earlier ones have ended, and makes up for a pause of the test process.
// A call's latency counts from when it was due. Run begins no more calls once the trial is lost, and waits for those in flight.
// It returns the error of the first call that has failed, if any.
func (t Trial) Run(call Call) (passed bool, err error) {
	uncounted := int(t.Rate * t.WarmUp.Seconds())
	counted := int(t.Rate * t.Length.Seconds())
	began := time.Now()
	due := func(i int) time.Time { return began.Add(time.Duration(float64(i) / t.Rate * float64(time.Second))) }
	inTime := make([]atomic.Bool, uncounted+counted)
	// judge counts the slow calls among those before end, as far as their limit has passed.
	slow, judged := 0, uncounted
	judge := func(end int, now time.Time) {
		for ; judged < end && now.Sub(due(judged)) >= t.Limit; judged++ {
			if !inTime[judged].Load() {
				slow++
			}
		}
	}
	var failure atomic.Pointer[error]
	var calls sync.WaitGroup
	for i := 0; i < len(inTime) && failure.Load() == nil && slow <= counted/100; i++ {
		time.Sleep(time.Until(due(i)))
		calls.Go(func() {
			if _, err := call(context.Background()); err != nil {
				failure.CompareAndSwap(nil, &err)
			}
			inTime[i].Store(time.Since(due(i)) < t.Limit)
		})
		judge(i, time.Now())
	}
	calls.Wait()
	if first := failure.Load(); first != nil {
		return false, *first
	}
	judge(len(inTime), due(len(inTime)).Add(t.Limit))
	return slow <= counted/100, nil
}

// RateSearch looks for the highest rate that passes a trial. It doubles or halves the rate until one has passed and one has
// failed, and then bisects.
type RateSearch struct {
	First float64
	// Passed is the highest rate that has passed, and Failed the lowest that has not. Each is 0 until there is one.
	Passed, Failed float64
}

// Next returns the rate to try next.
func (s *RateSearch) Next() float64 {
	switch {
	case s.Passed == 0 && s.Failed == 0:
		return s.First
	case s.Failed == 0:
		return 2 * s.Passed
	case s.Passed == 0:
		return s.Failed / 2
	}
	return math.Sqrt(s.Passed * s.Failed)
}

// Note takes the outcome of the rate that [RateSearch.Next] returns.
func (s *RateSearch) Note(passed bool) {
	if passed {
		s.Passed = s.Next()
	} else {
		s.Failed = s.Next()
	}
}

// Done reports whether the highest rate is known to within 5 %.
func (s *RateSearch) Done() bool { return s.Failed > 0 && s.Failed <= 1.05*s.Passed }
