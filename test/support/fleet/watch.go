package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/internal/host/cpuwait"
)

// Watch looks a name up at every one of the replicas, over and over, until the
// returned function is called, which returns how many lookups there were. Each that is
// not answered in time, and with at least one address, fails the test, and the first of
// them are told.
func (f *Fleet) Watch(name string, replicas ...*Replica) (stop func() int) {
	const told = 20
	record := f.Record()
	done := make(chan struct{})
	var wg sync.WaitGroup
	var lookups, failed atomic.Int64
	for _, r := range replicas {
		ask := func() ([]string, error) { return LookupWithin(r.machine, r.DNS, name, 2*answersWithin) }
		wg.Go(func() {
			for {
				notJudged, err := watched(ask, record.Longest, r.Region)
				lookups.Add(1)
				if notJudged != "" {
					f.Logf("%s: NOT JUDGED: %s", r, notJudged)
				}
				if err != nil && failed.Add(1) <= told {
					f.Errorf("%s: a lookup of %s failed: %v", r, name, err)
				}
				select {
				case <-done:
					return
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
	}
	end := sync.OnceFunc(func() {
		close(done)
		wg.Wait()
		if n := failed.Load(); n > told {
			f.Errorf("%d of %d lookups of %s failed", n, lookups.Load(), name)
		}
	})
	f.Cleanup(end) // before the replicas end
	return func() int {
		end()
		return int(lookups.Load())
	}
}

// answersWithin is how long a lookup may take.
const answersWithin = 2 * time.Second

// watched looks a name up once; err says what was wrong with the answer. A late one is
// judged by how long a CPU was waited for; notJudged says why it cannot be.
func watched(ask func() ([]string, error), waits cpuwait.Waits, region string) (notJudged string, err error) {
	began := time.Now()
	err = answered(ask())
	took := time.Since(began)
	if err != nil && !timedOut(err) {
		return "", err
	}
	late, waited := cpuwait.Due{Since: began, Took: took, Bound: answersWithin, Groups: []string{region}}.Late(waits)
	switch {
	case waited > 0:
		return fmt.Sprintf("a lookup took %v while somebody waited for a CPU for %v", took, waited), nil
	case late:
		return "", fmt.Errorf("expected an answer within %v, found none for %v", answersWithin, took)
	}
	return "", err
}

// answered is nil for a lookup that found an address.
func answered(found []string, err error) error {
	if err == nil && len(found) == 0 {
		return errors.New("expected an address, found none")
	}
	return err
}

func timedOut(err error) bool {
	var late net.Error
	return errors.As(err, &late) && late.Timeout() || errors.Is(err, context.DeadlineExceeded)
}
