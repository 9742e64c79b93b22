package mesh

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/mesh/capture"
)

const (
	// cgroupPrefix starts the name of the cgroup that contains those of a program and of its Envoy.
	cgroupPrefix = "federator-mesh-"
	// initialCgroupNamespace is the inode of the cgroup namespace in which the whole hierarchy is visible.
	initialCgroupNamespace = 0xEFFFFFFB
	// hiddenLevels is how deep the root of another cgroup namespace may be.
	hiddenLevels = 12
	// killTimeout limits the wait for killed processes to end.
	killTimeout = 10 * time.Second
)

// ownCgroup is the cgroup of this process. That of the program is created below it, so the limits of a systemd unit
// or of a container still apply, and its end still ends the program.
type ownCgroup struct {
	dir  *os.File
	path string
}

func openOwnCgroup() (*ownCgroup, error) {
	path, _ := cgroupOf("self")
	if strings.Contains(path, "/"+cgroupPrefix) {
		return nil, errors.New("this command was itself started by \"federator run --mesh\", whose sidecar would capture the new one; " +
			"start it from outside")
	}
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var found unix.Statfs_t
		if unix.Statfs(root, &found) != nil || found.Type != unix.CGROUP2_SUPER_MAGIC {
			continue
		}
		if found.Flags&unix.ST_RDONLY != 0 {
			return nil, fmt.Errorf("--mesh must create a cgroup for the program, but %s is read-only; give the container a writable cgroup, "+
				"or remove ProtectControlGroups from the unit", root)
		}
		dir, err := os.Open(filepath.Join(root, path))
		if err != nil {
			return nil, fmt.Errorf("open the cgroup of this process: %w", err)
		}
		return &ownCgroup{dir: dir, path: path}, nil
	}
	dir, err := mountOwnCgroup()
	if err != nil {
		return nil, fmt.Errorf("--mesh must create a cgroup for the program, but cgroup v2 is not mounted at /sys/fs/cgroup, and mounting it "+
			"failed: %w; mount it there, or grant the capability SYS_ADMIN", err)
	}
	path, _ = cgroupOf("self") // the kernel lists it only after the first mount
	return &ownCgroup{dir: dir, path: path}, nil
}

// mountOwnCgroup is for machines that use only cgroup v1, and for "ip netns exec", which hides /sys/fs/cgroup. The mount
// is attached nowhere. It is made from a new cgroup namespace, because it would otherwise reset the options of all other mounts.
func mountOwnCgroup() (dir *os.File, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		dir, err = mountCgroupNamespace()
	}()
	<-done
	return dir, err
}

func mountCgroupNamespace() (*os.File, error) {
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return nil, err
	}
	config, err := unix.Fsopen("cgroup2", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return nil, err
	}
	mount, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(mount), "cgroup2"), nil
}

// cgroupOf returns the path of a process's cgroup of version 2.
func cgroupOf(process string) (path string, ok bool) {
	text, _ := os.ReadFile("/proc/" + process + "/cgroup") // it may have ended
	for line := range bytes.Lines(text) {
		if found, ok := bytes.CutPrefix(line, []byte("0::")); ok {
			return string(bytes.TrimSuffix(found, []byte("\n"))), true
		}
	}
	return "/", false
}

// child returns a path by which this process reaches a cgroup below its own.
func (c *ownCgroup) child(name string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", c.dir.Fd(), name)
}

// cgroup is one that processes can be started in.
type cgroup struct {
	capture.Cgroup
	dir *os.File
}

// create returns a new cgroup. It also creates its parents.
func (c *ownCgroup) create(name string) (found cgroup, err error) {
	if err := os.MkdirAll(c.child(name), 0o755); err != nil {
		return found, fmt.Errorf("create the cgroup %s for the program: %w; under systemd, set Delegate=yes", filepath.Join(c.path, name), err)
	}
	var own, namespace unix.Stat_t
	if err := unix.Stat(c.child(name), &own); err != nil {
		return found, fmt.Errorf("read the cgroup of the program: %w", err)
	}
	level := uint32(strings.Count(filepath.Join(c.path, name), "/"))
	found.Cgroup = capture.Cgroup{ID: own.Ino, MinLevel: level, MaxLevel: level}
	if unix.Stat("/proc/self/ns/cgroup", &namespace) != nil || namespace.Ino != initialCgroupNamespace {
		found.MaxLevel += hiddenLevels
	}
	found.dir, err = os.Open(c.child(name))
	return found, err
}

// enter makes a command start in the cgroup.
func (c cgroup) enter(attributes *syscall.SysProcAttr) {
	attributes.UseCgroupFD, attributes.CgroupFD = true, int(c.dir.Fd())
}

// processes returns those of a cgroup, and of the cgroups that they have created.
func (c *ownCgroup) processes(name string) (pids []int) {
	text, _ := os.ReadFile(filepath.Join(c.child(name), "cgroup.procs")) // it may have been removed
	for _, field := range strings.Fields(string(text)) {
		if pid, _ := strconv.Atoi(field); pid > 0 { // one in another PID namespace is listed as 0
			pids = append(pids, pid)
		}
	}
	entries, _ := os.ReadDir(c.child(name))
	for _, entry := range entries {
		if entry.IsDir() {
			pids = append(pids, c.processes(filepath.Join(name, entry.Name()))...)
		}
	}
	return pids
}

// remove kills the processes of a cgroup, and removes it. It need not exist.
func (c *ownCgroup) remove(name string) error {
	path := c.child(name)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	killErr := os.WriteFile(filepath.Join(path, "cgroup.kill"), []byte("1"), 0)
	for deadline := time.Now().Add(killTimeout); ; time.Sleep(5 * time.Millisecond) {
		err := removeCgroups(path)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(deadline) {
			return fmt.Errorf("remove the cgroup %s: %w", filepath.Join(c.path, name), errors.Join(err, killErr))
		}
	}
}

// removeCgroups also removes those that the program has created.
func removeCgroups(path string) error {
	entries, _ := os.ReadDir(path) // Rmdir reports what is wrong
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		if err := removeCgroups(filepath.Join(path, entry.Name())); err != nil {
			return err
		}
	}
	return unix.Rmdir(path)
}

// killMembers kills the processes in a cgroup of a name, wherever that is, and returns when none is left.
func killMembers(name string) error {
	member := func(pid string) bool {
		path, _ := cgroupOf(pid)
		return strings.Contains(path+"/", "/"+name+"/")
	}
	for deadline := time.Now().Add(killTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		entries, err := os.ReadDir("/proc")
		if err != nil {
			return err
		}
		running := false
		for _, entry := range entries {
			if pid, err := strconv.Atoi(entry.Name()); err == nil && member(entry.Name()) && !isZombie(entry.Name()) {
				process, _ := os.FindProcess(pid) // it cannot fail on Linux, and pins the process
				if member(entry.Name()) {
					_ = process.Signal(syscall.SIGKILL) // it may have ended
				}
				_ = process.Release()
				running = true
			}
		}
		if !running {
			return nil
		}
	}
	return fmt.Errorf("the processes in the cgroup %s did not end within %s", name, killTimeout)
}

func isZombie(pid string) bool {
	status, _ := os.ReadFile("/proc/" + pid + "/status") // it may have ended
	return bytes.Contains(status, []byte("\nState:\tZ")) && bytes.Contains(status, []byte("\nThreads:\t1\n"))
}
