package smalldisk

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// MakeFreezable is like [Make], but makes an ext4 file system on a loop device, which supports [Freeze].
func MakeFreezable(at string, mebibytes int) (release func() error, err error) {
	image := at + ".img"
	defer os.Remove(image)
	if output, err := exec.Command("mkfs.ext4", "-q", "-E", "root_owner", image, fmt.Sprintf("%dm", mebibytes)).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: mkfs.ext4: %w: %s", ErrUnavailable, err, output)
	}
	output, err := exec.Command("losetup", "--find", "--show", image).Output()
	if err != nil {
		return nil, fmt.Errorf("%w: losetup: %w", ErrUnavailable, err)
	}
	device := strings.TrimSpace(string(output))
	release, err = mount(at, "ext4", map[string]string{"source": device})
	// The kernel detaches a device that is in use only when its file system is gone.
	err = errors.Join(err, exec.Command("losetup", "--detach", device).Run())
	if err != nil {
		return nil, err
	}
	return release, errors.Join(os.Remove(at+"/lost+found"), os.Chmod(at, 0o700))
}

// Freeze makes all writes to a file system of [MakeFreezable] hang, until thaw is called or this process ends.
func Freeze(at string) (thaw func() error, err error) {
	if !isFreezable(at) {
		return nil, fmt.Errorf("%s is not the root of a file system of MakeFreezable", at)
	}
	dir, err := os.Open(at)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	// A process that waits for a frozen file system cannot be killed. So another process thaws it, also after a crash of this one.
	cmd := exec.Command("sh", "-c", "fsfreeze --freeze /dev/fd/3 || exit; echo frozen; read -r _; fsfreeze --unfreeze /dev/fd/3")
	cmd.ExtraFiles = []*os.File{dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		return nil, err
	}
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("freeze %s: %w", at, errors.Join(err, cmd.Wait()))
	}
	return func() error { return errors.Join(input.Close(), cmd.Wait()) }, nil
}

// isFreezable keeps Freeze away from the machine's own file systems.
func isFreezable(at string) bool {
	const loopMajor = 7
	var stat unix.Stat_t
	target, err := os.Readlink(at)
	return err == nil && strings.HasPrefix(target, fmt.Sprintf("/proc/%d/fd/", os.Getpid())) &&
		unix.Stat(at, &stat) == nil && unix.Major(stat.Dev) == loopMajor
}
