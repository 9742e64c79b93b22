package state

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"
)

// logSink forwards the log lines of hashicorp/raft to slog, and limits their rate.
type logSink struct {
	to    *slog.Logger
	limit *rate.Limiter
}

func newRaftLogger(to *slog.Logger) hclog.Logger {
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Debug})
	log.RegisterSink(&logSink{to: to, limit: rate.NewLimiter(20, 100)}) // 20 lines a second, in bursts of 100
	return log
}

// routineLines are the beginnings of Raft's warnings and errors that belong to every election, to a replica that catches
// up, or to one that is down. Raft repeats them several times a second. They are logged at debug level, because federator
// check reports the same conditions as no-leader, raft-lag and replica-dead.
var routineLines = []string{
	// Elections.
	"heartbeat timeout reached", "Election timeout reached", "no known peers", "not part of stable configuration",
	"rejecting vote request", "rejecting pre-vote request", "duplicate requestVote", "new leader elected", "peer has newer term",
	// Catching up.
	"appendEntries rejected", "failed to get previous log", "previous log term mis-match", "clearing log suffix",
	"skipping application of old log",
	// A peer that is down.
	"failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries", "failed to start pipeline replication",
	"failed to make requestVote RPC", "failed to contact", "failed to decode incoming command", "failed to flush response",
}

func isRoutine(msg string) bool {
	if strings.Contains(msg, "contact quorum") { // "failed to contact quorum" is not routine: the leader steps down
		return false
	}
	return slices.ContainsFunc(routineLines, func(start string) bool { return strings.HasPrefix(msg, start) })
}

// Accept implements hclog.SinkAdapter.
func (l *logSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	slogLevel := levelOf(level)
	if isRoutine(msg) {
		slogLevel = slog.LevelDebug
	}
	if !l.to.Enabled(context.Background(), slogLevel) || !l.limit.Allow() {
		return
	}
	l.to.Log(context.Background(), slogLevel, "raft: "+msg, args...)
}

// levelOf converts a level of Raft. Its Info lines need no action, and are logged at debug level.
func levelOf(level hclog.Level) slog.Level {
	switch level {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	default:
		return slog.LevelDebug
	}
}
