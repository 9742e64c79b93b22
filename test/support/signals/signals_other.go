//go:build !linux

package signals

import (
	"os"
	"os/signal"
	"syscall"
)

// Reset gives all later children of this process the default actions of SIGHUP and SIGINT. Call it first in TestMain.
func Reset() error {
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	return nil
}
