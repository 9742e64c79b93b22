package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// returnToOwner gives the files that root has written to the user who owns the directory. A command that runs with
// sudo would otherwise leave files that the service cannot read.
//
// That user could add links during the walk, to gain ownership of root's files elsewhere. So the walk cannot leave the directory,
// skips symbolic links, and skips files that have another hard link.
func (d Dir) returnToOwner() error {
	if os.Geteuid() != 0 {
		return nil
	}
	root, err := os.OpenRoot(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Uid == 0 {
		return nil
	}
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "lost+found":
			return fs.SkipDir
		case entry.IsDir() || entry.Type().IsRegular():
			return changeOwner(root, name, owner)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("give the files in %s to its owner: %w; run chown -R %d:%d %[1]s", d, err, owner.Uid, owner.Gid)
	}
	return nil
}

// changeOwner checks and changes a file through one descriptor, so that it cannot be replaced in between.
func changeOwner(root *os.Root, name string, to *syscall.Stat_t) error {
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if stat := info.Sys().(*syscall.Stat_t); stat.Uid != 0 || !info.IsDir() && stat.Nlink > 1 {
		return nil
	}
	return f.Chown(int(to.Uid), int(to.Gid))
}
