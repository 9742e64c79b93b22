package connect

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
)

// StartTime is how long an agent may take from its start until it listens.
const StartTime = 5 * time.Second

// AwaitStart waits for a local agent that a script has only just started. It returns immediately if no agent is running.
func (r *Flags) AwaitStart(ctx context.Context) {
	if len(r.Contexts) > 0 || r.address != "" {
		return
	}
	for !listens(ctx, r.Socket) && isStarting(filepath.Dir(r.Socket)) {
		if !wait.For(ctx, 20*time.Millisecond) {
			return
		}
	}
}

func listens(ctx context.Context, socket string) bool {
	c, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// isStarting reports whether an agent has just started in a data directory. An agent first writes its process ID to the lock
// file there.
func isStarting(dir string) bool {
	path := filepath.Join(dir, "lock")
	info, err := os.Stat(path)
	if err != nil || time.Since(info.ModTime()) > StartTime {
		return false
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return err == nil && pid > 0 && pid != os.Getpid() && syscall.Kill(pid, 0) != syscall.ESRCH // signal 0 only tests that the process exists
}
