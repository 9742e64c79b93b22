package ui

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
)

func TestAFeedOutlivesANavigationButNotItsLastTab(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub(t.Context())
		var started, ended atomic.Int32
		run := func(ctx context.Context, _ func([]byte)) error {
			started.Add(1)
			<-ctx.Done()
			ended.Add(1)
			return ctx.Err()
		}
		for range 3 {
			_, leave := h.subscribe("key", run, make(chan struct{}, 1))
			time.Sleep(2 * linger)
			leave()
			time.Sleep(linger / 2)
		}
		if started.Load() != 1 || ended.Load() != 0 {
			t.Errorf("the source started %d times and ended %d times, want 1 and 0", started.Load(), ended.Load())
		}
		time.Sleep(linger)
		if ended.Load() != 1 {
			t.Error("the source still runs without a subscriber")
		}
	})
}

// frozenConn is a connection to an agent that is paused: it neither answers nor closes.
type frozenConn struct {
	Conn
	closed atomic.Bool
}

func (c *frozenConn) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (c *frozenConn) Close() error {
	c.closed.Store(true)
	return nil
}

func TestASilentAgentCountsAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := &frozenConn{}
		s := &Server{agent: newAgent(func(context.Context) (Conn, error) { return conn, nil })}
		run, err := s.sourceOf("overview", []byte("{}"))
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		got := failureOf(run(t.Context(), func([]byte) {}))
		if got.Code != "lost" || time.Since(began) != overviewTimeout || !conn.closed.Load() {
			t.Errorf("%+v after %s, connection closed: %v", got, time.Since(began), conn.closed.Load())
		}
	})
}
