// Package feature declares what a feature adds to a replica: its loops, its gRPC services, and its part
// of "federator check" and "federator status".
//
// A feature's package keeps its own state and returns a [Feature]. replica/features.go lists them.
package feature

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/wait"
)

// Feature is what the replica runs and serves for one feature. Every field is optional.
type Feature struct {
	// Run has the loops of every replica. An error stops the replica.
	Run []func(context.Context) error
	// Lead runs while the replica leads its region. Its context ends with the leadership.
	Lead func(context.Context)
	// Tasks are repeated while the replica leads its region.
	Tasks []Task
	// Register adds gRPC services. peering/rpc/methods.go says who may call them.
	Register func(grpc.ServiceRegistrar)
	// RegisterForEnvoys adds gRPC services to the xDS port.
	RegisterForEnvoys func(grpc.ServiceRegistrar)
	// Snapshot copies the state that check and status need. It must be cheap, because the web page
	// asks for the status several times a second.
	Snapshot func() Snapshot
}

// Task is short work that is repeated, and retried if it fails.
type Task struct {
	// Name completes the log message "could not ...".
	Name  string
	Every time.Duration
	// OnlyAfterChange skips the task while no object, region or replica has changed since it last succeeded.
	OnlyAfterChange bool
	Do              func(context.Context) error
}

// RetireEvery is the interval of the tasks that delete old records.
const RetireEvery = time.Minute

// taskTimeout limits one run of a task.
const taskTimeout = 10 * time.Second

// Repeat runs the task until ctx ends. It retries failures, and logs an error when it changes.
func (t Task) Repeat(ctx context.Context, log *slog.Logger) {
	last := ""
	for {
		one, cancel := context.WithTimeout(ctx, taskTimeout)
		err := t.Do(one)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			last = ""
		case err.Error() != last:
			last = err.Error()
			log.Warn("could not "+t.Name+"; trying again", "error", err)
		}
		if !wait.Poll(ctx, t.Every) {
			return
		}
	}
}
