package load

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestATrialAllowsOneSlowCallInAHundredAndNoFailure(t *testing.T) {
	refused := errors.New("refused")
	// The calls are numbered from 1, and the first 100 are the warm-up.
	for name, c := range map[string]struct {
		firstSlow, lastSlow, failing int64
		passes                       bool
	}{
		"all are fast":             {passes: true},
		"the warm-up is slow":      {firstSlow: 1, lastSlow: 100, passes: true},
		"1 % are slow":             {firstSlow: 201, lastSlow: 210, passes: true},
		"more than 1 % are slow":   {firstSlow: 201, lastSlow: 211},
		"the last calls are slow":  {firstSlow: 1090, lastSlow: 1100},
		"one fails":                {failing: 300},
		"one of the warm-up fails": {failing: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int64
			trial := Trial{Rate: 100, WarmUp: time.Second, Length: 10 * time.Second, Limit: 100 * time.Millisecond}
			passed, err := trial.Run(func(context.Context) (string, error) {
				n := calls.Add(1)
				if n >= c.firstSlow && n <= c.lastSlow {
					time.Sleep(trial.Limit)
				}
				if n == c.failing {
					return "", refused
				}
				return "ok", nil
			})
			if passed != c.passes || errors.Is(err, refused) != (c.failing != 0) {
				t.Errorf("%s: passed is %t, with the error %v", name, passed, err)
			}
		})
	}
}

func TestATrialStopsLoadingAServerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		passed, _ := Trial{Rate: 100, Length: 10 * time.Second, Limit: 100 * time.Millisecond}.Run(func(context.Context) (string, error) {
			calls.Add(1)
			time.Sleep(time.Minute)
			return "ok", nil
		})
		if passed || calls.Load() > 25 {
			t.Errorf("passed is %t after %d calls, want a failure after about 20", passed, calls.Load())
		}
	})
}

// serverWithQueue answers 100 calls a second, one after another.
func serverWithQueue() Call {
	worker := make(chan struct{}, 1)
	return func(context.Context) (string, error) {
		worker <- struct{}{}
		time.Sleep(10 * time.Millisecond)
		<-worker
		return "ok", nil
	}
}

func TestSaturateFindsTheCapacityOfAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if rate, err := Saturate(serverWithQueue(), 16, time.Second); err != nil || rate < 99 || rate > 101 {
			t.Errorf("got %.1f calls a second and the error %v, want 100", rate, err)
		}
	})
}

// A client that waited for each answer would see only the 10 ms of the server, at any rate.
func TestTheSearchFindsTheCapacityOfAServerWithAQueue(t *testing.T) {
	for name, c := range map[string]struct {
		first float64
		// spoiled is the number of a trial that fails at any rate, counted from 1.
		spoiled int
	}{
		"from below":           {first: 30},
		"from above":           {first: 400},
		"with a spoiled trial": {first: 70, spoiled: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			search := RateSearch{Next: c.first}
			for i := range 13 {
				passed, _ := Trial{Rate: search.Next, Length: 5 * time.Second, Limit: 100 * time.Millisecond}.Run(serverWithQueue())
				search.Note(passed && i+1 != c.spoiled)
			}
			if rate, found := search.Result(); !found || rate < 95 || rate > 102 {
				t.Errorf("%s: got %.1f calls a second and found=%t, want about 100", name, rate, found)
			}
		})
	}
}
