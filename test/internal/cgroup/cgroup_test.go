package cgroup

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A machine has only one version of the controllers, so these tests use plain directories. Package world tests the
// limits with the kernel.

func TestEachVersionGetsItsOwnFiles(t *testing.T) {
	for unified, want := range map[bool][]string{
		false: {"cpu/G/cpu.cfs_period_us=100000", "cpu/G/cpu.cfs_quota_us=5000", "memory/G/memory.limit_in_bytes=1024",
			"memory/G/memory.memsw.limit_in_bytes=1024"},
		true: {"cgroup.subtree_control=+cpu", "G/cpu.max=5000 100000", "cgroup.subtree_control=+memory", "G/memory.max=1024",
			"G/memory.swap.max=0"},
	} {
		limits := Limits{MilliCPU: 50, Memory: 1024}
		g := place("", unified, limits)
		var found []string
		for _, s := range g.settings(limits) {
			found = append(found, strings.Replace(s.path, filepath.Base(g.cpu), "G", 1)+"="+s.value)
		}
		if !slices.Equal(found, want) {
			t.Errorf("unified %v: expected %q, found %q", unified, want, found)
		}
	}
}

func TestVersion2CountsKillsInItsOneDirectory(t *testing.T) {
	limits := Limits{MilliCPU: 50, Memory: 1024}
	g := place(t.TempDir(), true, limits)
	if err := g.create(limits); err != nil || len(g.Dirs()) != 1 {
		t.Fatalf("found %v, %v", g.Dirs(), err)
	}
	if _, err := g.OOMKills(); err == nil {
		t.Error("expected an error without the file of events")
	}
	if err := os.WriteFile(filepath.Join(g.memory, "memory.events"), []byte("oom 5\noom_kill 2\noom_group_kill 0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if kills, err := g.OOMKills(); kills != 2 || err != nil {
		t.Errorf("expected 2 kills, found %d, %v", kills, err)
	}
}

func TestOnlyTheGroupsOfEndedProcessesAreSwept(t *testing.T) {
	ended := exec.Command("true")
	if err := ended.Run(); err != nil {
		t.Fatal(err)
	}
	parent := t.TempDir()
	stays := map[string]bool{
		fmt.Sprint(prefix, ended.Process.Pid, "-1"):   false,
		fmt.Sprint(prefix, os.Getpid(), "-1"):         true,
		fmt.Sprint("other-", ended.Process.Pid, "-1"): true,
	}
	for name := range stays {
		if err := os.Mkdir(filepath.Join(parent, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	removeAbandoned(parent)
	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(parent, name)); (err == nil) != want {
			t.Errorf("%s: expected it to stay: %v, found %v", name, want, err)
		}
	}
}
