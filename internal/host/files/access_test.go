package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	berrors "go.etcd.io/bbolt/errors"
)

func TestWhatIsInTheWayIsToldFromDamage(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "raft.db")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		err  error
		says string // "" for damage
	}{
		{&fs.PathError{Op: "open", Path: path, Err: syscall.EACCES}, "SELinux"},
		{syscall.EPERM, "mode"},
		{fmt.Errorf("write: %w", syscall.ENOSPC), "free space"},
		{syscall.EDQUOT, "quota"},
		{syscall.EFBIG, "ulimit -f"},
		{syscall.EROFS, "read-only"},
		{syscall.EMFILE, "ulimit -n"},
		{syscall.EIO, "dmesg"},
		{syscall.ENOMEM, "memory"},
		{berrors.ErrTimeout, "in use"},
		{syscall.EINVAL, "memory maps"}, // mmap on some network file systems
		{syscall.ENOLCK, "locks"},
		{&fs.PathError{Op: "open", Path: path, Err: syscall.ENOENT}, ""},
		{berrors.ErrChecksum, ""},
		{berrors.ErrInvalid, ""},
		{errors.New("unexpected fault address"), ""},
	} {
		err := Explain(dir, path, c.err)
		if c.says == "" && err != nil {
			t.Errorf("%v: expected nothing but damage, found %v", c.err, err)
		}
		if c.says != "" && (err == nil || !errors.Is(err, c.err) || !strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), path)) {
			t.Errorf("%v: expected it to say %q of %s, found %v", c.err, c.says, path, err)
		}
	}
}

func TestAFileOfAnotherUserIsNamedWithItsOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "raft.db")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chown(path, 4711, 4711)); err != nil {
		t.Fatal(err)
	}
	err := Explain(dir, path, syscall.EACCES)
	if err == nil || !strings.Contains(err.Error(), "user 4711") || !strings.Contains(err.Error(), "chown -R 0:0 "+dir) {
		t.Errorf("expected the owner and how to take it back, found %v", err)
	}
}

func TestOnlyWhatNeverHeldAnythingBeginsAnew(t *testing.T) {
	for size, unbegun := range map[int]bool{0: true, 1: true, 4096: true, minBoltSize - 1: true, minBoltSize: false, 1 << 20: false} {
		path := filepath.Join(t.TempDir(), "raft.db")
		if err := errors.Join(os.WriteFile(path, make([]byte, size), 0o600), BeginAnew(path)); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if now := info.Size(); unbegun && now != 0 || !unbegun && now != int64(size) {
			t.Errorf("a file of %d bytes has %d", size, now)
		}
	}
	if err := BeginAnew(filepath.Join(t.TempDir(), "none")); err != nil {
		t.Errorf("expected that a missing file is none to begin anew, found %v", err)
	}
}
