package kube

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/rest"
)

const (
	// warnAgain is the minimum interval between log lines for the same warning. A warning about
	// an unknown field comes with every write.
	warnAgain = time.Hour
	// maxWarnings limits the number of distinct warnings that are remembered.
	maxWarnings = 100
)

// warnings logs the API server's warnings, with a rate limit for each text.
type warnings struct {
	log rest.WarningHandlerWithContext
	now func() time.Time

	mu         sync.Mutex
	lastLogged map[string]time.Time
}

var _ rest.WarningHandlerWithContext = (*warnings)(nil)

func newWarnings() *warnings {
	return &warnings{log: rest.WarningLogger{}, now: time.Now, lastLogged: map[string]time.Time{}}
}

// HandleWarningHeaderWithContext implements [rest.WarningHandlerWithContext].
func (w *warnings) HandleWarningHeaderWithContext(ctx context.Context, code int, agent, text string) {
	if w.due(text) {
		w.log.HandleWarningHeaderWithContext(ctx, code, agent, text)
	}
}

// due reports whether a warning should be logged, and if so records it as logged.
func (w *warnings) due(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	if last, ok := w.lastLogged[text]; ok && now.Sub(last) < warnAgain {
		return false
	}
	if len(w.lastLogged) >= maxWarnings {
		clear(w.lastLogged)
	}
	w.lastLogged[text] = now
	return true
}
