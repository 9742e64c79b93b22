// Package reap sees to it that no file of a test outlives it, even one that is
// killed.
package reap

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/await"
)

// reapArgument tells the test binary that it is the child of [Files]. The directory to remove follows.
const reapArgument = "reap-files"

// Files makes a directory for temporary files, has all be made there, and starts a
// child that removes it when end is closed, which is at the latest when this
// process is gone, however it went. Call [Child] first.
func Files() (dir string, end io.Closer, err error) {
	dir, err = os.MkdirTemp("", "fedlab-")
	if err != nil {
		return "", nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return "", nil, err
	}
	child := exec.Command(self, reapArgument, dir)
	child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that Ctrl-C is not for it
	end, err = child.StdinPipe()                            // never written to
	if err != nil {
		return "", nil, err
	}
	if err := child.Start(); err != nil {
		return "", nil, fmt.Errorf("start what removes %s in the end: %w", dir, err)
	}
	return dir, end, os.Setenv("TMPDIR", dir)
}

// Child reports whether this process is the child of [Files]; if so it has done
// its work when it returns.
func Child() bool {
	if len(os.Args) != 3 || os.Args[1] != reapArgument {
		return false
	}
	dir := os.Args[2]
	_, _ = io.Copy(io.Discard, os.Stdin) // until the parent is gone
	// Agents of the parent are being killed, and may yet write.
	_ = await.Poll(context.Background(), 5*time.Second, func() error { return os.RemoveAll(dir) })
	return true
}
