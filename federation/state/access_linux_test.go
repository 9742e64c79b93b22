package state

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/support/must"
)

// asNobody runs f without privileges. Only f's thread drops them, and that thread exits with f.
func asNobody(t *testing.T, f func()) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can become somebody else")
	}
	done := make(chan unix.Errno)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread exits
		const nobody = 65534
		_, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, nobody, nobody, nobody)
		if errno == 0 {
			f()
		}
		done <- errno
	}()
	if errno := <-done; errno != 0 {
		t.Skipf("this process may not become somebody else: %v", errno)
	}
}

// Running the agent once as root leaves a log that its usual user cannot open. The error must advise chown, and not the remedy
// for corruption, which is to join again with an empty directory.
func TestOpenDoesNotReportPermissionErrorAsCorruption(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	startSingleReplica(t, r, withSnapshots(0))
	r.stop("a")
	dir := r.dirs["a"]

	// Other users may enter the directory, but not open the log.
	must.OK(t, os.Chmod(filepath.Dir(dir), 0o755))
	must.OK(t, os.Chmod(dir, 0o755))
	must.OK(t, os.Chmod(filepath.Join(dir, logFile), 0o600))
	opts := r.options("a", noBootstrap)
	defer opts.Stream.Close()
	var err error
	asNobody(t, func() { _, err = Open(opts) }) // as the user 65534
	if err == nil || !strings.Contains(err.Error(), "chown -R 65534") {
		t.Fatalf("expected an error that advises chown, found %v", err)
	}
	if errors.Is(err, ErrCorrupt) || strings.Contains(err.Error(), "join again") {
		t.Errorf("expected no report of corruption, found %v", err)
	}
	r.start("a", noBootstrap) // the failed attempt has left the log usable for its owner
	r.writeService(9)         // any write will do
}
