package probe

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestVerifyRemembersFailuresAfterTheFirstSuccess(t *testing.T) {
	for name, test := range map[string]struct {
		// fails decides the attempt with number n, which is made at a time since the start.
		fails   func(n int64, at time.Duration) bool
		hangs   bool
		problem string
	}{
		"none fails":            {fails: func(int64, time.Duration) bool { return false }},
		"the path opens late":   {fails: func(_ int64, at time.Duration) bool { return at < 20*time.Second }},
		"one gateway is slower": {fails: func(n int64, at time.Duration) bool { return n%2 == 0 && at < 3*time.Second }},
		"three of four fail":    {fails: func(n int64, _ time.Duration) bool { return n%4 != 0 }, problem: "30 of 40 attempts failed"},
		"one in forty fails":    {fails: func(n int64, _ time.Duration) bool { return n%40 == 0 }, problem: "1 of 40 attempts failed"},
		"every other hangs":     {fails: func(n int64, _ time.Duration) bool { return n%2 == 0 }, hangs: true, problem: "attempts failed"},
		"all fail":              {fails: func(int64, time.Duration) bool { return true }, problem: "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				began := time.Now()
				var attempts atomic.Int64
				attempt := func() error {
					if !test.fails(attempts.Add(1), time.Since(began)) {
						return nil
					}
					if test.hangs {
						time.Sleep(attemptTimeout)
					}
					return errors.New("refused")
				}
				err := verify(ctx, Call, func(action string) error {
					if action == Call {
						return attempt()
					}
					return series(attempt)
				})
				if (err != nil) != (test.problem != "") || err != nil && !strings.Contains(err.Error(), test.problem) {
					t.Errorf("got %v, want %q", err, test.problem)
				}
				if test.hangs && ctx.Err() != nil {
					t.Error("the series have outlasted the step")
				}
			})
		})
	}
}

func TestTryRepeatsAnAction(t *testing.T) {
	if err := Try(t.Context(), Resolve+repeatedly, "10.96.0.7", "10.96.0.7"); err != nil {
		t.Error(err)
	}
	if err := Try(t.Context(), Resolve+repeatedly, "10.0.0.61", "10.96.0.7"); err == nil || !strings.Contains(err.Error(), "40 of 40") {
		t.Errorf("got %v", err)
	}
}
