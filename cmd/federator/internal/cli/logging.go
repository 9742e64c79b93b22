package cli

import (
	"io"
	stdlog "log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/grpclog"
)

// Log has the level and the format of a log, as in the agent's configuration.
type Log struct{ Level, Format string }

// Logger returns the logger of a long-running command. It writes to standard error through a.Logs, so it never blocks. The
// configuration must be valid.
func (a *App) Logger(config Log) *slog.Logger {
	log, _ := a.LeveledLogger(config)
	return log
}

// LeveledLogger is like [App.Logger], and also returns the level, which may be changed.
func (a *App) LeveledLogger(config Log) (*slog.Logger, *slog.LevelVar) {
	// By default SIGPIPE ends the process when the reader of its log is gone, for example when
	// journald restarts. systemd does not restart a service that ended this way.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	a.Queued.Store(true)
	level := new(slog.LevelVar)
	_ = level.UnmarshalText([]byte(config.Level)) // the configuration was validated
	options := &slog.HandlerOptions{Level: level}
	log := slog.New(slog.NewTextHandler(a.Logs, options))
	if config.Format == "json" {
		log = slog.New(slog.NewJSONHandler(a.Logs, options))
	}
	a.Logs.OnRecovery(func(dropped uint64) {
		log.Error("log lines were dropped because standard error did not accept them", "lines", dropped)
	})
	return log, level
}

// DroppedLogLines is the metric that counts the lines that a.Logs has dropped.
func (a *App) DroppedLogLines() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "federator_log_dropped_lines_total", Help: "Log lines that were dropped because standard error was blocked or failed.",
	}, func() float64 { return float64(a.Logs.Dropped()) })
}

// QueueLibraryLogs redirects the libraries that write to standard error by themselves, such as
// net/http and gRPC. It changes global state, so only main calls it.
func (a *App) QueueLibraryLogs() {
	stdlog.SetOutput(a.Logs)
	if a.Env("GRPC_GO_LOG_SEVERITY_LEVEL") == "" { // otherwise the user is debugging gRPC
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, a.Logs))
	}
}
