package feature

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// secondRound returns how long after the first round the second starts.
func secondRound(t *testing.T, next Next) time.Duration {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	start, rounds := time.Now(), 0
	Loop(ctx, ErrorLog{}, func(context.Context) (Next, error) {
		rounds++
		if rounds == 2 {
			cancel()
		}
		return next, nil
	})
	return time.Since(start)
}

func TestARoundStartsAtTheFirstEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := secondRound(t, Next{Poll: time.Second, At: time.Now().Add(time.Hour)}); got != time.Second {
			t.Errorf("got %s, want the interval", got)
		}
		if got := secondRound(t, Next{Poll: time.Hour, At: time.Now().Add(time.Minute)}); got != time.Minute {
			t.Errorf("got %s, want the deadline", got)
		}
		changed := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(changed) })
		if got := secondRound(t, Next{Changed: changed}); got != time.Second {
			t.Errorf("got %s, want the time of the change", got)
		}
	})
}

func TestAChangeOfAServiceStartsNoRoundThatWaitsForObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := catalog.New("west", "west")
		watch := c.Watch()
		defer watch.Close()
		key := catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "cart"}}
		set := &catalog.EndpointSet{SetKey: key, Endpoints: []catalog.Endpoint{{ID: "a"}}}
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "west-1"}}, {Set: set}}
		if err := c.Reset(catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1}, Records: records}, time.Now()); err != nil {
			t.Fatal(err)
		}
		watch.Take()
		time.AfterFunc(time.Second, func() { c.SetBehind(true) })
		time.AfterFunc(time.Minute, func() { c.SetReachability(catalog.Reachability{Isolated: true}, time.Now()) })
		if got := secondRound(t, Next{Objects: watch}); got != time.Minute {
			t.Errorf("got %s, want the time at which the conditions changed", got)
		}
	})
}

func TestErrorsDoNotFloodTheLog(t *testing.T) {
	a, b := errors.New("a"), errors.New("b")
	for every, want := range map[time.Duration]int{0: 3, 4 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			failures := ErrorLog{Log: slog.New(slog.NewTextHandler(&out, nil)), Message: "failed", Every: every}
			for _, err := range []error{a, a, state.ErrConflict, b, nil, b} {
				failures.Note(t.Context(), err)
				time.Sleep(time.Second)
			}
			if got := strings.Count(out.String(), "failed"); got != want {
				t.Errorf("with Every = %s, got %d lines, want %d:\n%s", every, got, want, out.String())
			}
		})
	}
}
