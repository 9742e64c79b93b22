package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Closing the lock gives root's files to the directory's owner. Links must not let that user obtain root's files elsewhere.
func TestReturnToOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	const root, user = 0, 54321
	d, outside := Dir(t.TempDir()), t.TempDir()
	hardLinkTarget, symlinkTarget := filepath.Join(outside, "linked"), filepath.Join(outside, "pointed")

	// The user's directory has two links to files of root.
	err := errors.Join(os.Chown(string(d), user, user), WriteFile(hardLinkTarget, nil), WriteFile(symlinkTarget, nil),
		os.Link(hardLinkTarget, d.Path("hard")), os.Symlink(symlinkTarget, d.Path("soft")))
	if err != nil {
		t.Fatal(err)
	}

	// Root locks the directory, creates files in it, and closes the lock.
	lock, err := d.Claim()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Mkdir(d.Raft(), 0o700), WriteFile(d.Path("raft", "raft.db"), nil), lock.Close()); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]uint32{
		d.Path("lock"):            user,
		d.Raft():                  user,
		d.Path("raft", "raft.db"): user,
		hardLinkTarget:            root,
		symlinkTarget:             root,
	} {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if stat := info.Sys().(*syscall.Stat_t); stat.Uid != want || stat.Gid != want {
			t.Errorf("%s belongs to %d:%d, want %d", path, stat.Uid, stat.Gid, want)
		}
	}
}
