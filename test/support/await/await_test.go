package await

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestPollEndsAtSuccessOrAtItsLimit(t *testing.T) {
	notYet := errors.New("not yet")
	for _, test := range []struct {
		name        string
		holdsAfter  time.Duration
		cancelAfter time.Duration
		want        error
		least, most time.Duration
	}{
		{name: "at once", cancelAfter: time.Hour},
		{name: "soon", holdsAfter: 10 * time.Millisecond, cancelAfter: time.Hour, least: 10 * time.Millisecond, most: 11 * time.Millisecond},
		{name: "at the limit", holdsAfter: time.Minute, cancelAfter: time.Hour, least: time.Minute, most: time.Minute},
		{name: "too late", holdsAfter: time.Minute + 1, cancelAfter: time.Hour, want: notYet, least: time.Minute, most: time.Minute},
		{name: "cancelled", holdsAfter: time.Hour, cancelAfter: time.Second, want: context.DeadlineExceeded, least: time.Second, most: time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), test.cancelAfter)
				defer cancel()
				began := time.Now()
				err := Poll(ctx, time.Minute, func() error {
					if time.Since(began) < test.holdsAfter {
						return notYet
					}
					return nil
				})
				took := time.Since(began)
				if !errors.Is(err, test.want) || took < test.least || took > test.most {
					t.Errorf("expected %v after %v to %v, found %v after %v", test.want, test.least, test.most, err, took)
				}
			})
		})
	}
}

func TestAnExpensiveConditionGetsLittleOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 40 * time.Millisecond
		var spent time.Duration
		_ = Poll(t.Context(), time.Minute, func() error {
			time.Sleep(cost)
			spent += cost
			return errFalse
		})
		if spent > time.Minute/6 {
			t.Errorf("expected the tries to take at most 10s of a minute, found %v", spent)
		}
	})
}

// recorder is a test that only notes its failure.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestAFailureSaysWhatWasAwaitedAndLastSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		Until(r, time.Second, "a leader", func() error { return errors.New("west-0 is a candidate") })
		if want := "waiting 1s for a leader: west-0 is a candidate"; r.failure != want {
			t.Errorf("expected %q, found %q", want, r.failure)
		}
	})
}
