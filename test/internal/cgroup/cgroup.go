// Package cgroup limits the CPU and memory of processes as a container runtime does, with cgroup v1 or v2. It requires
// root on Linux.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// Limits are the limits of a Kubernetes container. A zero is no limit.
type Limits struct {
	// MilliCPU is the CPU time in thousandths of a core, from 10 upwards.
	MilliCPU int
	// Memory is in bytes, and no swap adds to it. The kernel kills a process when the group needs more.
	Memory int64
}

const (
	root = "/sys/fs/cgroup"
	// prefix starts the name of a group. The ID of the process that made it follows.
	prefix = "federator-limits-"
	// period is the kubelet's period of CPU quotas, in microseconds.
	period = 100_000
)

// Group holds processes that share one set of limits. Their children belong to it too.
type Group struct {
	// cpu and memory are the directories of the two controllers, or empty without such a limit. Cgroup v2 has one for both.
	cpu, memory string
	unified     bool
}

var groups atomic.Int64

// New creates an empty group, which the caller must remove. It also removes the groups of test binaries that were killed.
func New(limits Limits) (*Group, error) {
	_, err := os.Stat(filepath.Join(root, "cgroup.controllers"))
	g := place(root, err == nil, limits)
	if err := g.create(limits); err != nil {
		return nil, errors.Join(fmt.Errorf("create a cgroup, which requires root on Linux: %w", err), g.Remove())
	}
	return g, nil
}

// place chooses directories directly below the root. With cgroup v2, the cgroup of this process could not give controllers
// to a child. With v1, the owner of that cgroup could not remove it while it has a child.
func place(root string, unified bool, limits Limits) *Group {
	g := &Group{unified: unified}
	name := fmt.Sprintf("%s%d-%d", prefix, os.Getpid(), groups.Add(1))
	dir := func(controller string) string {
		if unified {
			return filepath.Join(root, name)
		}
		return filepath.Join(root, controller, name)
	}
	if limits.MilliCPU != 0 {
		g.cpu = dir("cpu")
	}
	if limits.Memory != 0 {
		g.memory = dir("memory")
	}
	return g
}

// setting is the content of a file of a cgroup.
type setting struct {
	path, value string
	// optional is set for a file that only some kernels have.
	optional bool
}

// settings returns what to write, in order.
func (g *Group) settings(limits Limits) (all []setting) {
	quota := fmt.Sprint(limits.MilliCPU * period / 1000)
	memory := fmt.Sprint(limits.Memory)
	switch {
	case g.cpu != "" && g.unified:
		all = append(all,
			setting{path: filepath.Join(g.cpu, "../cgroup.subtree_control"), value: "+cpu"},
			setting{path: filepath.Join(g.cpu, "cpu.max"), value: fmt.Sprint(quota, " ", period)})
	case g.cpu != "":
		all = append(all,
			setting{path: filepath.Join(g.cpu, "cpu.cfs_period_us"), value: fmt.Sprint(period)},
			setting{path: filepath.Join(g.cpu, "cpu.cfs_quota_us"), value: quota})
	}
	switch {
	case g.memory != "" && g.unified:
		all = append(all,
			setting{path: filepath.Join(g.memory, "../cgroup.subtree_control"), value: "+memory"},
			setting{path: filepath.Join(g.memory, "memory.max"), value: memory},
			setting{path: filepath.Join(g.memory, "memory.swap.max"), value: "0", optional: true})
	case g.memory != "":
		all = append(all,
			setting{path: filepath.Join(g.memory, "memory.limit_in_bytes"), value: memory},
			setting{path: filepath.Join(g.memory, "memory.memsw.limit_in_bytes"), value: memory, optional: true})
	}
	return all
}

func (g *Group) create(limits Limits) error {
	if limits.MilliCPU < 0 || limits.Memory < 0 {
		return fmt.Errorf("expected limits of 0 or more, found %+v", limits)
	}
	for _, dir := range g.Dirs() {
		removeAbandoned(filepath.Dir(dir))
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
	}
	for _, s := range g.settings(limits) {
		if _, err := os.Stat(s.path); errors.Is(err, fs.ErrNotExist) && s.optional {
			continue
		}
		if err := os.WriteFile(s.path, []byte(s.value), 0o644); err != nil {
			return fmt.Errorf("set %s: %w", s.value, err)
		}
	}
	return nil
}

// Dirs returns the directories that a process must enter, for package sandbox.
func (g *Group) Dirs() []string {
	return slices.DeleteFunc(slices.Compact([]string{g.cpu, g.memory}), func(dir string) bool { return dir == "" })
}

// Add moves a running process into the group.
func (g *Group) Add(pid int) error {
	var errs []error
	for _, dir := range g.Dirs() {
		errs = append(errs, os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0))
	}
	return errors.Join(errs...)
}

// OOMKills returns how many of the group's processes the kernel has killed for lack of memory.
func (g *Group) OOMKills() (int, error) {
	if g.unified {
		return counter(g.memory, "memory.events", "oom_kill")
	}
	return counter(g.memory, "memory.oom_control", "oom_kill")
}

// Throttled returns in how many periods of 100 ms the group has used up its CPU time.
func (g *Group) Throttled() (int, error) { return counter(g.cpu, "cpu.stat", "nr_throttled") }

func counter(dir, file, key string) (int, error) {
	if dir == "" {
		return 0, nil
	}
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, key+" "); found {
			return strconv.Atoi(strings.TrimSpace(value))
		}
	}
	return 0, fmt.Errorf("%s has no %s", filepath.Join(dir, file), key)
}

// Remove kills the group's processes, and removes it.
func (g *Group) Remove() error {
	var errs []error
	for _, dir := range g.Dirs() {
		errs = append(errs, RemoveTree(dir))
	}
	return errors.Join(errs...)
}
