package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestALateAnswerIsJudgedByHowLongACPUWasWaitedFor(t *testing.T) {
	late := fmt.Errorf("read: %w", os.ErrDeadlineExceeded)
	for _, tt := range []struct {
		name           string
		found          []string
		err            error
		took, waited   time.Duration
		failed, judged bool
	}{
		{"an answer", []string{"127.0.0.1"}, nil, time.Millisecond, 0, false, true},
		{"a late one", []string{"127.0.0.1"}, nil, 3 * time.Second, 0, true, true},
		{"a late one, that much was waited", []string{"127.0.0.1"}, nil, 3 * time.Second, time.Second, false, false},
		{"a late one, less was waited", []string{"127.0.0.1"}, nil, 3 * time.Second, 900 * time.Millisecond, true, true},
		{"none", nil, late, 4 * time.Second, time.Second, true, true},
		{"none, given up", nil, context.DeadlineExceeded, 4 * time.Second, 0, true, true},
		{"none, and too much was waited", nil, late, 4 * time.Second, 3 * time.Second, false, false},
		{"no address", nil, nil, time.Second, 3 * time.Second, true, true},
		{"refused", nil, errors.New("SERVFAIL"), 3 * time.Second, 3 * time.Second, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ask := func() ([]string, error) { time.Sleep(tt.took); return tt.found, tt.err }
			waits := func(time.Time, time.Time, ...string) time.Duration { return tt.waited }
			notJudged, err := watched(ask, waits, "west")
			if (err != nil) != tt.failed || (notJudged == "") != tt.judged {
				t.Errorf("%s: expected failed %t, judged %t, found %v, %q", tt.name, tt.failed, tt.judged, err, notJudged)
			}
		})
	}
}
