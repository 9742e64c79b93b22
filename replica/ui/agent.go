package ui

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/problem/plainerror"
)

const (
	dialTimeout = 15 * time.Second
	callTimeout = 30 * time.Second
)

// agent holds the one connection that all topics and calls share.
type agent struct {
	dial func(context.Context) (Conn, error)
	// lock guards conn. It is a channel so that waiting for a slow dial can be cancelled.
	lock chan struct{}
	conn Conn
}

func newAgent(dial func(context.Context) (Conn, error)) *agent {
	return &agent{dial: dial, lock: make(chan struct{}, 1)}
}

// use calls do with the connection. If the agent turns out to be unavailable, the next use dials
// again, which reads renewed credentials and may choose another replica.
func (a *agent) use(ctx context.Context, do func(Conn) error) error {
	conn, err := a.connect(ctx)
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if err = do(conn); status.Code(err) == codes.Unavailable {
		a.drop(conn)
	}
	return err
}

func (a *agent) connect(ctx context.Context) (Conn, error) {
	select {
	case a.lock <- struct{}{}:
		defer func() { <-a.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if a.conn == nil {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := a.dial(ctx)
		if err != nil {
			return nil, err
		}
		a.conn = conn
	}
	return a.conn, nil
}

func (a *agent) drop(conn Conn) {
	a.lock <- struct{}{}
	defer func() { <-a.lock }()
	if a.conn == conn {
		_ = conn.Close() // it is broken already
		a.conn = nil
	}
}

func (a *agent) close() {
	if a.conn != nil {
		a.drop(a.conn)
	}
}

// failure is an error as the page gets it.
type failure struct {
	// Code is "lost", "denied" or "failed".
	Code    string `json:"code"`
	Message string `json:"message"`
}

func failureOf(err error) *failure {
	s := status.Convert(err)
	message := plainerror.Rewrite(s.Message())
	switch code := s.Code(); {
	case code == codes.Unavailable || code == codes.Canceled || code == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded):
		return &failure{"lost", message}
	case code == codes.PermissionDenied || code == codes.Unauthenticated:
		return &failure{"denied", message}
	}
	return &failure{"failed", message}
}
