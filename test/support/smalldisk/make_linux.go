package smalldisk

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Make makes a file system in memory with so many MiB, and a symbolic link
// to it. It has no mount point: it is reached through a descriptor of this
// process, and gone when nobody has that or a file of it open, so that a crash
// leaves nothing.
func Make(at string, mebibytes int) (release func() error, err error) {
	return mount(at, "tmpfs", map[string]string{"size": fmt.Sprintf("%dm", mebibytes), "mode": "0700"})
}

func mount(at, fsType string, options map[string]string) (release func() error, err error) {
	fs, err := unix.Fsopen(fsType, unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	for name, value := range options {
		err = errors.Join(err, unix.FsconfigSetString(fs, name, value))
	}
	err = errors.Join(err, unix.FsconfigCreate(fs))
	mount := -1
	if err == nil {
		mount, err = unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, 0)
	}
	if err = errors.Join(err, unix.Close(fs)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err := os.Symlink(fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), mount), at); err != nil {
		return nil, errors.Join(err, unix.Close(mount))
	}
	return func() error { return errors.Join(os.Remove(at), unix.Close(mount)) }, nil
}
