package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestReturnToOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	const user = 54321
	d, outside := Dir(t.TempDir()), t.TempDir()
	linked, pointed := filepath.Join(outside, "linked"), filepath.Join(outside, "pointed")
	err := errors.Join(os.Chown(string(d), user, user), WriteFile(linked, nil), WriteFile(pointed, nil),
		os.Link(linked, d.Path("hard")), os.Symlink(pointed, d.Path("soft")))
	if err != nil {
		t.Fatal(err)
	}
	lock, err := d.Claim()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Mkdir(d.Raft(), 0o700), WriteFile(d.Path("raft", "raft.db"), nil), lock.Close()); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]uint32{d.Path("lock"): user, d.Raft(): user, d.Path("raft", "raft.db"): user, linked: 0, pointed: 0} {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if is := info.Sys().(*syscall.Stat_t); is.Uid != want || is.Gid != want {
			t.Errorf("%s belongs to %d:%d, want %d", path, is.Uid, is.Gid, want)
		}
	}
}
