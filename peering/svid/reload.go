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

// reload calls [Keeper.Reload] to tell the workload about the new certificate in versionDir, unless that was done already. A
// marker file in that directory exists until the call succeeds, so a restart neither loses nor repeats the reload.
func (k *Keeper) reload(ctx context.Context, versionDir string) error {
	marker := filepath.Join(versionDir, reloadMarker)
	if _, err := os.Stat(marker); k.Reload == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := k.Reload(ctx); err != nil {
		return err
	}
	return os.Remove(marker)
}

// keepReloading tries to reload until that succeeds. It runs beside the renewals, which must not
// wait for a workload that hangs.
func (k *Keeper) keepReloading(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	versionDir := versionIn(k.Dir)
	var running sync.WaitGroup
	running.Go(func() {
		for pause := firstPause; ; pause = wait.Backoff(pause, firstPause, maxPause) {
			err := k.reload(ctx, versionDir)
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
