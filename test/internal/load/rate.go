package load

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/test/performance/result"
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

// Saturate calls from several clients for some time, each as fast as it gets answers, and returns the calls a second.
func Saturate(call Call, clients int, length time.Duration) (rate float64, err error) {
	var answered atomic.Int64
	var calls errgroup.Group
	began := time.Now()
	for range clients {
		calls.Go(func() error {
			for time.Since(began) < length {
				if _, err := call(context.Background()); err != nil {
					return err
				}
				answered.Add(1)
			}
			return nil
		})
	}
	err = calls.Wait()
	return float64(answered.Load()) / time.Since(began).Seconds(), err
}

// RateSearch looks for the highest rate that passes a trial. It raises the rate after each pass, and lowers it after each failure.
// Unlike a bisection, it recovers from a trial that a pause of the machine has spoiled.
type RateSearch struct {
	// Next is the rate to try next. The caller sets the first.
	Next float64

	hasFailed  bool
	lastPassed bool
	// peaks has the highest rate of each series of passes.
	peaks []float64
}

// Note takes the outcome of a trial at the rate Next. The steps are 25 % until both outcomes have occurred, and then 7 %.
func (s *RateSearch) Note(passed bool) {
	switch {
	case !passed:
		s.hasFailed = true
	case s.lastPassed:
		s.peaks[len(s.peaks)-1] = s.Next
	default:
		s.peaks = append(s.peaks, s.Next)
	}
	s.lastPassed = passed
	step := 1.25
	if _, found := s.Result(); found {
		step = 1.07
	}
	if passed {
		s.Next *= step
	} else {
		s.Next /= step
	}
}

// Result returns the median of the highest rates of all series of passes. found is false until both outcomes have occurred.
func (s *RateSearch) Result() (rate float64, found bool) {
	if len(s.peaks) == 0 {
		return 0, false
	}
	return result.Median(s.peaks), s.hasFailed
}
