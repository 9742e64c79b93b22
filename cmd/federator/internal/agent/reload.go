package agent

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/federator/federator/internal/host/systemd"
	"github.com/federator/federator/replica"
)

// reloader reloads a replica's configuration on SIGHUP.
type reloader struct {
	read    func() (replica.Config, error)
	current replica.Config // the configuration in effect
	file    string         // empty if there is no config file
	level   *slog.LevelVar
	log     *slog.Logger
	reloads chan replica.Config
}

// follow handles SIGHUP and notifies the service manager until ctx ends. The replica receives
// new configurations through the returned value.
func (r *reloader) follow(ctx context.Context, manager *systemd.Manager) replica.Process {
	r.reloads = make(chan replica.Config, 1)
	retry := time.NewTimer(time.Second)
	logError := func(err error) {
		if err != nil {
			r.log.Debug("cannot notify the service manager", "error", err)
			retry.Reset(time.Second)
		}
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // never reset, so that SIGHUP cannot interrupt a shutdown
	go func() {
		defer retry.Stop()
		for {
			select {
			case <-retry.C:
				logError(manager.Retry()) // resends the last notification if it failed
			case <-ctx.Done():
				logError(manager.Stopping())
				return
			case <-hangups:
				logError(manager.Reload(r.reload))
			}
		}
	}()
	return replica.Process{Reload: r.reloads, Waiting: func(reasons []string) { logError(manager.Waiting(reasons)) }}
}

// reload reads the configuration and hands it to the replica. An invalid configuration changes nothing.
func (r *reloader) reload() {
	next, err := r.read()
	if err != nil {
		r.log.Error("SIGHUP: the new configuration is invalid; keeping the current one", "error", err)
		return
	}
	applied, needsRestart := replica.Changed(r.current, next)
	_ = r.level.UnmarshalText([]byte(next.Log.Level)) // the configuration was validated
	select {
	case <-r.reloads: // discard a configuration that was not picked up
	default:
	}
	r.reloads <- next
	level := slog.LevelInfo
	if len(needsRestart) > 0 {
		level = slog.LevelWarn
	}
	r.log.Log(context.Background(), level, "SIGHUP: read again", "config", r.file, "services", next.Services,
		"changed", fmt.Sprint(applied), "needsRestart", fmt.Sprint(needsRestart))
	// Record only the fields that take effect now, so that the next reload again reports the changes that need a restart.
	r.current.Log.Level, r.current.DNS.TrustedECS, r.current.DNS.Resolvers = next.Log.Level, next.DNS.TrustedECS, next.DNS.Resolvers
}
