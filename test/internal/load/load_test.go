package load

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// outage returns a server that hangs from its first to its second second, and then fails the calls that have waited.
func outage() Call {
	began := time.Now()
	return func(context.Context) (string, error) {
		if now := time.Since(began); now >= time.Second && now < 2*time.Second {
			time.Sleep(2*time.Second - now)
			return "", errors.New("timeout")
		}
		return "ok", nil
	}
}

func TestAnOutageFailsEveryCallThatWasDueInIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		open := Start(t, 10*time.Millisecond, outage())
		serial := StartSerial(t, 10*time.Millisecond, outage())
		time.Sleep(2995 * time.Millisecond)
		all := open.Stop()
		if len(all) != 300 || len(all.Failures()) != 100 {
			t.Errorf("expected 100 failures in 300 calls, found %d in %d", len(all.Failures()), len(all))
		}
		for _, o := range all.Failures() {
			if o.Began.Sub(began) < time.Second || o.Ended.Sub(began) != 2*time.Second {
				t.Errorf("%v, which is outside the outage", o)
			}
		}
		if late := all.Since(began.Add(1995 * time.Millisecond)); len(late) != 100 || len(late.Failures()) != 0 {
			t.Errorf("expected 100 successes after the outage, found %v", late)
		}
		// A client that waits for each answer hides the outage.
		if failures := serial.Stop().Failures(); len(failures) != 1 {
			t.Errorf("expected one failure of the serial client, found %v", failures)
		}
	})
}

func TestStopRecordsTheCallsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Start(t, 10*time.Millisecond, outage())
		time.Sleep(1495 * time.Millisecond)
		if failures := l.Outcomes().Failures(); len(failures) != 0 {
			t.Errorf("expected the calls to hang, found %v", failures)
		}
		if failures := l.Stop().Failures(); len(failures) != 50 {
			t.Errorf("expected 50 failures, found %d", len(failures))
		}
	})
}

func TestAwaitAnswersCountsNeitherOldAnswersNorFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		l := Start(t, 10*time.Millisecond, outage())
		time.Sleep(995 * time.Millisecond)
		l.AwaitAnswers(30, "")
		if took := time.Since(began); took < 2290*time.Millisecond {
			t.Errorf("expected to wait for 30 calls after the outage, found %v", took)
		}
	})
}
