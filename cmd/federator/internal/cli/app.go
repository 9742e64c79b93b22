package cli

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/internal/api/pb"
)

// Stdio holds the standard streams of a command.
type Stdio struct {
	In       io.Reader
	Out, Err io.Writer
}

// App holds the state that all commands share.
type App struct {
	Stdio
	Env    func(string) string
	Logs   *logQueue   // standard error for output that must not block
	Queued atomic.Bool // set once the command logs through Logs; its final error then goes there too

	Format     string        // --output
	Timeout    time.Duration // --timeout
	Connection connect.Flags

	stdinOpened atomic.Bool // standard input can be read only once
	warnedStale sync.Once   // the warning about a replica that is not up to date is printed once
	// AddContext is for [App.Suggest]. It is nil unless the user has passed one --context.
	AddContext func(text string) string
	// AmendPlan adds what only Kubernetes knows to the plan of a drill. It is a field, so that the drill commands link no client for it.
	AmendPlan func(context.Context, *connect.Flags, *pb.PlanDrillResponse)
}

// New returns an App that reads environment variables with env.
func New(env func(string) string, io Stdio) *App {
	return &App{Stdio: io, Env: env, Logs: newLogQueue(io.Err)}
}

// ErrProblems means that a check found problems. Its text is empty, because the command has already printed them.
var ErrProblems = errors.New("")
