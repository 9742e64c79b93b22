package gossip

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"regexp"

	"golang.org/x/time/rate"
)

// logWriter converts memberlist's log lines to structured ones, and limits their rate.
type logWriter struct {
	log   *slog.Logger
	limit *rate.Limiter
}

func memberlistLogger(l *slog.Logger) *log.Logger {
	return log.New(&logWriter{log: l, limit: rate.NewLimiter(2, 20)}, "", 0) // 2 lines a second, in bursts of 20
}

// levels maps memberlist's log levels to lower ones, because we do not use the failure detection that it mostly logs about.
var levels = []struct {
	prefix string
	level  slog.Level
}{
	{"[ERR]", slog.LevelInfo},
	{"[ERROR]", slog.LevelInfo},
	{"[WARN]", slog.LevelDebug},
}

// routineLine matches the errors that memberlist repeats while a replica is down. The status already reports that as "replica-dead".
var routineLine = regexp.MustCompile(`memberlist: (Push/Pull with|Failed to send|Failed to forward|Failed fallback|Failed to push)`)

// Write implements io.Writer for one line of a log.Logger.
func (w *logWriter) Write(line []byte) (int, error) {
	level := slog.LevelDebug
	for _, l := range levels {
		if bytes.HasPrefix(line, []byte(l.prefix)) {
			level = l.level
		}
	}
	if routineLine.Match(line) {
		level = slog.LevelDebug
	}
	if w.log.Enabled(context.Background(), level) && w.limit.Allow() {
		w.log.Log(context.Background(), level, "memberlist", "line", string(bytes.TrimSpace(line)))
	}
	return len(line), nil
}
