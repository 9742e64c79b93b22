//go:build e2e

package world_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/world"
)

// burnRole computes until it has used 300 ms of CPU time.
var burnRole = world.Role{Name: "burn", Run: func([]string) error {
	for {
		var used syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
			return err
		}
		if time.Duration(used.Utime.Nano()+used.Stime.Nano()) >= 300*time.Millisecond {
			return nil
		}
	}
}}

// allocateRole writes to 64 MiB of memory.
var allocateRole = world.Role{Name: "allocate", Run: func([]string) error {
	memory := make([]byte, 64<<20)
	for i := 0; i < len(memory); i += os.Getpagesize() {
		memory[i] = 1
	}
	return nil
}}

// asChild returns the command line of a shell whose child plays a role.
func asChild(role world.Role) []string {
	return append([]string{"sh", "-c", `"$@"; exit $?`, "sh"}, world.Self(role)...)
}

func TestAContainerLimitsTheCPUOfItsChildren(t *testing.T) {
	t.Parallel()
	m := world.New(t, "west").NewMachine("west")
	small := m.Container(cgroup.Limits{MilliCPU: 100})
	large := m.Container(cgroup.Limits{MilliCPU: 8000})
	began := time.Now()
	small.Exec(asChild(burnRole)...).OK(t)
	if took := time.Since(began); took < 2500*time.Millisecond || !small.Throttled() {
		t.Errorf("expected 300 ms of CPU time to take 3 s, found %v; throttled: %v", took, small.Throttled())
	}
	large.Exec(asChild(burnRole)...).OK(t)
	if large.Throttled() {
		t.Error("a container within its limit was throttled")
	}
}

func TestAContainerLimitsTheMemoryOfItsChildren(t *testing.T) {
	t.Parallel()
	m := world.New(t, "west").NewMachine("west")
	small := m.Container(cgroup.Limits{Memory: 32 << 20})
	large := m.Container(cgroup.Limits{Memory: 256 << 20})
	small.Exec(asChild(allocateRole)...).Fails(t, 137)
	large.Exec(asChild(allocateRole)...).OK(t)
	large.Exec("sh", "-c", "sh -c 'kill -KILL $$'; exit $?").Fails(t, 137)
	if !small.OOMKilled() || large.OOMKilled() {
		t.Errorf("expected a kill for memory only in the small container, found %v and %v", small.OOMKilled(), large.OOMKilled())
	}
}

// cgroupsNamed returns the directories of the cgroups with a name, in every hierarchy.
func cgroupsNamed(name string) []string {
	unified, _ := filepath.Glob("/sys/fs/cgroup/" + name)
	others, _ := filepath.Glob("/sys/fs/cgroup/*/" + name)
	return slices.Concat(unified, others)
}

func TestAContainerLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	w := world.New(t, "west")
	var name, orphan string
	w.Step("with a process that has left its parent", func() {
		c := w.NewMachine("west").Container(cgroup.Limits{MilliCPU: 1000, Memory: 64 << 20})
		orphan = startOrphan(w, c.Machine)
		name = regexp.MustCompile(`federator-limits-[\d-]+`).FindString(c.Exec("cat", "/proc/self/cgroup").OK(w).Out)
		if name == "" || len(cgroupsNamed(name)) == 0 {
			w.Fatalf("found no cgroup %q", name)
		}
	})
	if left := cgroupsNamed(name); len(left) > 0 || runs(orphan) {
		t.Errorf("the cgroups %v are left; the process runs: %v", left, runs(orphan))
	}
}

// startOrphan returns the ID of a process that has neither its parent nor its process group.
func startOrphan(w *world.World, m *world.Machine) string {
	w.Helper()
	pid := strings.TrimSpace(m.Exec("sh", "-c", "setsid sleep 600 >/dev/null 2>&1 & echo $!").OK(w).Out)
	if !runs(pid) {
		w.Fatalf("the process %q does not run", pid)
	}
	return pid
}

func runs(pid string) bool {
	_, err := os.Readlink("/proc/" + pid + "/exe") // a process that has ended has none, even before it is reaped
	return err == nil
}
