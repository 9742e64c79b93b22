package mesh

import (
	"os"
	"strings"
	"syscall"
)

// killCounter recognises the work of the kernel's out-of-memory killer, whose victims only see SIGKILL. The machine's counter
// includes the kills in every cgroup of either version.
type killCounter struct {
	// The older of two readings counts, because a process ends some time after its kill was counted.
	older, newer string
}

func oomKills() string {
	text, _ := os.ReadFile("/proc/vmstat") // without it, no kill is recognised
	_, rest, _ := strings.Cut(string(text), "\noom_kill ")
	count, _, _ := strings.Cut(rest, "\n")
	return count
}

func newKillCounter() *killCounter {
	count := oomKills()
	return &killCounter{count, count}
}

func (k *killCounter) read() { k.older, k.newer = k.newer, oomKills() }

// killed reports whether a process that has just ended was killed for lack of memory.
func (k *killCounter) killed(state *os.ProcessState) bool {
	status, _ := state.Sys().(syscall.WaitStatus)
	return status.Signaled() && status.Signal() == syscall.SIGKILL && oomKills() != k.older
}
