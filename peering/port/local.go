package port

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"
)

// maxSocketPath is the longest socket path that all supported kernels allow, without the terminating zero.
const maxSocketPath = 103

// LocalConn is a connection to the Unix socket, with the credentials of the client process.
type LocalConn struct {
	net.Conn
	UID, PID, GID int
}

// localListener accepts [*LocalConn]s.
type localListener struct{ *net.UnixListener }

// ListenLocal opens the Unix socket at path. Any local user may connect, so that an
// unauthorized one gets a clear error. The server must therefore authorize by [LocalConn]. A
// stale socket of a killed process is replaced. A socket that is in use is an error.
func ListenLocal(path string) (net.Listener, error) {
	if len(path) > maxSocketPath {
		return nil, fmt.Errorf("socket %s: expected a path of at most %d bytes, found %d; choose a shorter one", path, maxSocketPath, len(path))
	}
	if err := removeStale(path); err != nil {
		return nil, err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("listen on socket %s: %w", path, err)
	}
	if err := os.Chmod(path, 0o666); err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("set the permissions of socket %s: %w", path, err)
	}
	return localListener{l}, nil
}

func removeStale(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("socket %s: %w", path, err)
	}
	if info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("socket %s: the path is an existing file of mode %s; choose another path or remove the file", path, info.Mode())
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		_ = c.Close()
		return fmt.Errorf("socket %s: another process listens on it; check whether an agent is already running", path)
	}
	return os.Remove(path)
}

// Accept returns the next connection whose peer credentials can be read.
func (l localListener) Accept() (net.Conn, error) {
	for {
		c, err := l.AcceptUnix()
		if err != nil {
			return nil, err
		}
		uid, gid, pid, err := peerCredentials(c)
		if err == nil {
			return &LocalConn{Conn: c, UID: uid, PID: pid, GID: gid}, nil
		}
		_ = c.Close()
	}
}
