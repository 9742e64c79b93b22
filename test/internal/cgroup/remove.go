package cgroup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/await"
)

// RemoveTree kills the processes of a cgroup and of those below it, and removes the cgroups. The cgroup need not exist.
func RemoveTree(dir string) error {
	return await.Poll(context.Background(), 30*time.Second, func() error { return removeOnce(dir) })
}

// removeOnce fails while a killed process has not ended.
func removeOnce(dir string) error {
	members, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")) // Rmdir reports what is wrong
	for _, word := range strings.Fields(string(members)) {
		if pid, err := strconv.Atoi(word); err == nil && pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	}
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.IsDir() {
			_ = removeOnce(filepath.Join(dir, entry.Name()))
		}
	}
	if err := syscall.Rmdir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the cgroup %s: %w", dir, err)
	}
	return nil
}

// removeAbandoned removes the empty groups in a directory whose creators have ended. It kills nothing, because a creator
// in another PID namespace only seems to have ended.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent) // the caller's Mkdir reports what is wrong
	for _, entry := range entries {
		var pid, number int
		if _, err := fmt.Sscanf(entry.Name(), prefix+"%d-%d", &pid, &number); err != nil {
			continue
		}
		if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = syscall.Rmdir(filepath.Join(parent, entry.Name()))
		}
	}
}
