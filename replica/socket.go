package replica

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/port"
)

const socketCheckInterval = 2 * time.Second

// localSocket is the Unix socket for the command line.
type localSocket struct {
	path     string
	log      *slog.Logger
	listener net.Listener // nil while it cannot be opened
}

// open listens. It only logs system errors, such as a full disk, so that DNS still starts; keepOpen tries again.
func (s *localSocket) open() (err error) {
	s.listener, err = port.ListenLocal(s.path)
	if errno := syscall.Errno(0); errors.As(err, &errno) {
		s.log.Error("the socket for the command line cannot be opened; trying again while everything else runs", "error", err)
		return nil
	}
	return err
}

// keepOpen opens the socket again whenever it is missing, for example after a cleanup of /run or /tmp. It passes each
// listener to serve, which must not block, and closes the listeners that it replaces.
func (s *localSocket) keepOpen(ctx context.Context, serve func(net.Listener)) {
	if s.listener != nil {
		serve(s.listener)
	}
	for wait.Poll(ctx, socketCheckInterval) {
		if s.listener != nil {
			if _, err := os.Lstat(s.path); !errors.Is(err, fs.ErrNotExist) {
				continue
			}
			s.log.Warn("the socket for the command line was deleted; creating it again", "path", s.path)
			_ = s.listener.Close()
		}
		var err error
		if s.listener, err = port.ListenLocal(s.path); err == nil {
			s.log.Info("the socket for the command line is open", "path", s.path)
			serve(s.listener)
		}
	}
}
