package feature

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
)

// MayWrite is false while a restored or recovered region has no new epoch, or does not have its
// objects back. Other regions may then hold newer versions of its objects, which a write would replace.
func MayWrite(about state.About) bool { return !about.ObjectsSuspect && !about.NeedsEpoch }

// Next says when the next round of a [Loop] starts: at the first of the events that are set.
type Next struct {
	// Poll is an interval; see [wait.Poll].
	Poll time.Duration
	At   time.Time
	// Changed starts a round when it receives a value or is closed.
	Changed <-chan struct{}
	// Objects starts a round when the catalog changes in more than services and their health.
	// The loop takes the changes from the watch.
	Objects *catalog.Watch
}

// Loop runs rounds until ctx ends, the first one at once. A round that fails must ask for its own retry.
func Loop(ctx context.Context, failures ErrorLog, round func(context.Context) (Next, error)) {
	for ctx.Err() == nil {
		next, err := round(ctx)
		failures.Note(ctx, err)
		next.await(ctx)
	}
}

func (n Next) await(ctx context.Context) {
	var poll, due <-chan time.Time
	var objects <-chan struct{}
	if n.Poll > 0 {
		poll = wait.NextPoll(ctx, n.Poll)
	}
	if !n.At.IsZero() {
		due = time.After(time.Until(n.At))
	}
	if n.Objects != nil {
		objects = n.Objects.Changed()
	}
	for {
		select {
		case <-ctx.Done():
		case <-poll:
		case <-due:
		case <-n.Changed:
		case <-objects:
			if ch := n.Objects.Take(); !ch.All && !ch.Conditions {
				continue
			}
		}
		return
	}
}

// ErrorLog logs the errors of a repeated task without flooding the log. It logs an error when it
// changes, and ignores a conflict, because the next round reads the newer version.
type ErrorLog struct {
	Log     *slog.Logger
	Message string
	// Every, if it is set, replaces that rule: any error is logged, at most once in this interval.
	// It suits a task whose error may differ in every round.
	Every time.Duration

	last   string
	logged time.Time
}

// Note takes the result of one round.
func (e *ErrorLog) Note(ctx context.Context, err error) {
	if err == nil {
		e.last = ""
		return
	}
	if ctx.Err() == nil && e.isNews(err) {
		e.last, e.logged = err.Error(), time.Now()
		e.Log.Warn(e.Message, "error", err)
	}
}

func (e *ErrorLog) isNews(err error) bool {
	if e.Every > 0 {
		return time.Since(e.logged) >= e.Every
	}
	return !errors.Is(err, state.ErrConflict) && err.Error() != e.last
}
