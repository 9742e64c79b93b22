// Package files reads and writes files that federator shares with other programs and users.
//
// It also distinguishes a file that cannot be accessed, because of permissions, a full disk or a lock,
// from a damaged one. Both fail to open, but the remedies for damage lose data.
package files

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// MakePublicDir creates a directory and its missing parents with mode 0755, regardless of the
// umask. Directories that already exist keep their mode.
func MakePublicDir(dir string) error {
	dir = filepath.Clean(dir)
	if isDir(dir) {
		return nil
	}
	if parent := filepath.Dir(dir); parent != dir {
		if err := MakePublicDir(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		if isDir(dir) { // another process created it first
			return nil
		}
		return err
	}
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm() == 0o755 {
		return err
	}
	return os.Chmod(dir, info.Mode()|0o755) // keeps an inherited setgid bit
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Read returns the content of a regular file of at most limit bytes. Unlike [os.ReadFile], it
// does not block on a named pipe.
func Read(path string, limit int) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: expected a regular file, found mode %s", path, info.Mode())
	}
	content, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err == nil && len(content) > limit {
		return nil, fmt.Errorf("%s: expected at most %d bytes, found more", path, limit)
	}
	return content, err
}

// Matches reports whether a file has exactly this content and mode.
func Matches(path string, content []byte, mode fs.FileMode) bool {
	found, readErr := Read(path, len(content))
	info, err := os.Stat(path)
	return errors.Join(readErr, err) == nil && info.Mode().Perm() == mode && bytes.Equal(found, content)
}

// WriteIfChanged replaces a file atomically, unless it already has this content and mode.
// Programs that watch the file then reload only for a real change.
func WriteIfChanged(path string, content []byte, mode fs.FileMode) error {
	if Matches(path, content, mode) {
		return nil
	}
	return Replace(path, content, mode)
}

// DebianRoots is the file of root certificates in Debian.
const DebianRoots = "/etc/ssl/certs/ca-certificates.crt"

// SystemRoots returns the file of this machine's root certificates, or otherwise if it finds none. It knows
// the files of Debian, Red Hat, SUSE and Alpine.
func SystemRoots(otherwise string) string {
	for _, path := range []string{DebianRoots, "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"} {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return otherwise
}
