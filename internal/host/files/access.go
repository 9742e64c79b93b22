package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	berrors "go.etcd.io/bbolt/errors"
)

// NoRoom reports that a disk is full, or a quota or the limit of a file's size used up.
func NoRoom(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// Explain returns an error that says why a path within tree cannot be accessed, and what to do. It
// returns nil if err is not an access problem, in which case the content may be damaged.
func Explain(tree, path string, err error) error {
	if why := reason(tree, path, err); why != "" {
		return fmt.Errorf("%s cannot be used now, and nothing says that it is damaged: %w: %s", path, err, why)
	}
	return nil
}

func reason(tree, path string, err error) string {
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return "it is in use by another process: stop that one first"
	case errors.Is(err, fs.ErrPermission):
		return ownership(tree, path)
	case NoRoom(err):
		return "free space on its disk (check inodes too, with df -i), or raise the quota or the file size limit (ulimit -f), and start again"
	case errors.Is(err, syscall.EROFS):
		return "its file system is mounted read-only, which Linux does after a disk error: see dmesg, and remount it read-write"
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return "raise the limit of open files (ulimit -n)"
	case errors.Is(err, syscall.ENOMEM):
		return "there is no memory left to read it: free memory, or raise the memory limit"
	case errors.Is(err, syscall.EIO):
		return "the disk or its network connection is failing: see dmesg, and copy the directory to a safe place before anything else"
	case errors.Is(err, syscall.EINVAL), errors.Is(err, syscall.ENODEV), errors.Is(err, syscall.ENOLCK), errors.Is(err, syscall.EOPNOTSUPP):
		return "its file system supports no locks or memory maps, like some network and shared file systems: move the whole data directory to a local disk"
	}
	return ""
}

// ownership names the owner of a file, and explains how to give this process access.
func ownership(tree, path string) string {
	self := os.Geteuid()
	again := fmt.Sprintf("change the owner with chown -R %d:%d %s, and start again", self, os.Getegid(), tree)
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Sprintf("this process runs as user %d, who has no access to %s: %s", self, filepath.Dir(path), again)
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && int(owner.Uid) != self {
		return fmt.Sprintf("it belongs to user %d, and this process runs as user %d (was the program once run as another user?): %s", owner.Uid, self, again)
	}
	return fmt.Sprintf("user %d owns it but has no access: check its mode (%s), and other restrictions on this process (SELinux, AppArmor, systemd sandboxing)", self, info.Mode())
}

// minBoltSize is the size in bytes of a newly initialized bbolt file: four pages.
const minBoltSize = 4 << 12

// Unbegun reports whether a bbolt file is missing or too short to be initialized. That happens if
// the disk is full when the file is created. The caller must use other files to decide whether it
// was truncated later instead.
func Unbegun(path string) (bool, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return err == nil && info.Size() < minBoltSize, err
}

// BeginAnew empties a bbolt file that is [Unbegun], so that bbolt takes it for a new
// one.
func BeginAnew(path string) error {
	unbegun, err := Unbegun(path)
	if err != nil || !unbegun {
		return err
	}
	if err := os.Truncate(path, 0); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
