// Package wrongclock builds a federator whose wall clock a test can set while it runs. Linux has no namespace for that clock, and Go
// does not call libc, so libfaketime has no effect.
//
// The build adds two files to package main, which redirect the runtime's call of clock_gettime. That reaches all code, and no other
// package is compiled again. A process finds its clock by its flag --socket, so a replica and the commands that an operator gives to
// it share one clock. The monotonic clock is not affected.
package wrongclock

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// Program builds federator from the module at root, and returns its path.
func Program(t *testing.T, root string) string {
	t.Helper()
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		t.Skip("wrong clocks require linux/amd64")
	}
	root = must.Get(filepath.Abs(root))
	added := map[string]string{}
	for _, name := range []string{"hook.go", "hook_amd64.s"} {
		added[filepath.Join(root, "cmd/federator", name)] = filepath.Join(root, "test/lab/wrongclock/testdata", name)
	}
	dir := t.TempDir()
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "federator")
	must.OK(t, os.WriteFile(overlay, must.Get(json.Marshal(map[string]any{"Replace": added})), 0o600))
	must.OK(t, fleet.Build(t.Context(), root, program, "-overlay", overlay, "-ldflags=-w -checklinkname=0"))
	return program
}

// Set makes the clock of a replica that has started run ahead of the true time, in whole seconds.
func Set(r *fleet.Replica, ahead time.Duration) error {
	file, err := os.OpenFile(filepath.Dir(r.Sock)+".clock", os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(file, binary.NativeEndian, int64(ahead/time.Second)), file.Close())
}
