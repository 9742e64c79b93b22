package demo

import (
	"context"
	"errors"
	"time"
)

// tooLate is the error for a missed deadline.
type tooLate string

func (t tooLate) Error() string { return string(t) }

// Timeout reports that the error is a timeout.
func (t tooLate) Timeout() bool { return true }

// badAnswer is the error for a DNS response that is wrong, not merely late.
type badAnswer string

func (b badAnswer) Error() string { return string(b) }

// errNoLookups means that the scenario made no lookup, because its own process was paused.
var errNoLookups = errors.New("nothing was looked up")

// slow reports whether an error is only a timeout.
func slow(err error) bool {
	var bad badAnswer
	var timeout interface{ Timeout() bool }
	return !errors.As(err, &bad) && (errors.Is(err, errNoLookups) || errors.As(err, &timeout) && timeout.Timeout())
}

// slow reports whether the measurement has failed only by missing its deadline.
func (f *measurement) slow() bool { return !f.ok() && (f.err == nil || slow(f.err)) }

// within limits a wait. Its timeout error satisfies [slow].
func within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, tooLate(d.String()+" have passed"))
}
