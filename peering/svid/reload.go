package svid

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/federator/federator/internal/wait"
)

// reload notifies the workload once of the files in the directory version; see [versionIn]. A marker file there records the pending
// reload, so a restart neither loses nor repeats it.
func (k *Keeper) reload(ctx context.Context, version string) error {
	mark := filepath.Join(version, reloadMarker)
	if _, err := os.Stat(mark); k.Reload == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := k.Reload(ctx); err != nil {
		return err
	}
	return os.Remove(mark)
}

// keepReloading tries to reload until that succeeds. It runs beside the renewals, which must not
// wait for a workload that hangs.
func (k *Keeper) keepReloading(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	version := versionIn(k.Dir)
	var running sync.WaitGroup
	running.Go(func() {
		for pause := firstPause; ; pause = wait.Backoff(pause, firstPause, maxPause) {
			err := k.reload(ctx, version)
			if err == nil || ctx.Err() != nil {
				return
			}
			k.Log.Warn("could not reload; trying again", "dir", k.Dir, "pause", pause, "error", err)
			if !wait.For(ctx, pause) {
				return
			}
		}
	})
	return func() { cancel(); running.Wait() }
}
