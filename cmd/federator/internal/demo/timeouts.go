package demo

import (
	"context"
	"errors"
	"time"
)

// tooLate is the error for a missed deadline in the scenario of "dev --story".
type tooLate string

func (t tooLate) Error() string { return string(t) }

// Timeout makes [onlyLate] treat the error like a network timeout.
func (t tooLate) Timeout() bool { return true }

// badAnswer is the error for a DNS response that is wrong, not merely late.
type badAnswer string

func (b badAnswer) Error() string { return string(b) }

// errNoLookups means that the scenario made no lookup, because its own process was paused.
var errNoLookups = errors.New("nothing was looked up")

// onlyLate reports whether an error is a timeout, and not a wrong answer. A busy machine can cause such errors.
func onlyLate(err error) bool {
	var bad badAnswer
	var timeout interface{ Timeout() bool }
	timedOut := errors.As(err, &timeout) && timeout.Timeout()
	return !errors.As(err, &bad) && (timedOut || errors.Is(err, errNoLookups))
}

// onlyLate reports whether the measurement has failed only by missing its deadline.
func (m *measurement) onlyLate() bool { return !m.ok() && (m.err == nil || onlyLate(m.err)) }

// withTimeLimit limits a wait. Its timeout error satisfies [onlyLate].
func withTimeLimit(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, tooLate(d.String()+" have passed"))
}
