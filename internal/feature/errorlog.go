package feature

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/federator/federator/federation/state"
)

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
