// Package smalldisk makes file systems in memory that can be filled, for tests of what
// a full disk does.
package smalldisk

import (
	"errors"
	"os"
	"path/filepath"
)

// ErrUnavailable means that this system, or this user, cannot make any.
var ErrUnavailable = errors.New("expected Linux and the rights of root to make a small file system")

func ballast(dir string) string { return filepath.Join(dir, "ballast") }

// Fill leaves no room in the file system of a directory.
func Fill(dir string) error {
	b, err := os.OpenFile(ballast(dir), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	for size := 64 << 10; size > 0; {
		if _, err := b.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	_ = b.Close() // it is full, as it should be
	return nil
}

// Free gives back the room that [Fill] took.
func Free(dir string) error { return os.Remove(ballast(dir)) }
