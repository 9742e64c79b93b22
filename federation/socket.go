package federation

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/port"
)

// socketEvery is how often the replica checks that its socket exists.
const socketEvery = 2 * time.Second

// openSocket opens the Unix socket for the command line. An obstacle that may pass, such as a
// missing directory or a full disk, does not keep DNS and health checks from starting.
func (r *Replica) openSocket() (err error) {
	r.socket, err = port.ListenLocal(r.cfg.Listen.Socket)
	if errno := syscall.Errno(0); errors.As(err, &errno) {
		r.log.Error("the socket for the command line cannot be opened; trying again while everything else runs", "error", err)
		return nil
	}
	return err
}

// keepSocket opens the socket again whenever it is missing, for example after a cleanup of /run
// or /tmp. It closes the listeners that it replaces.
func (r *Replica) keepSocket(ctx context.Context, serve func(net.Listener)) {
	path := r.cfg.Listen.Socket
	if r.socket != nil {
		serve(r.socket)
	}
	for wait.Poll(ctx, socketEvery) {
		if r.socket != nil {
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
				continue
			}
			r.log.Warn("the socket for the command line was deleted; creating it again", "path", path)
			_ = r.socket.Close()
		}
		var err error
		if r.socket, err = port.ListenLocal(path); err == nil {
			r.log.Info("the socket for the command line is open", "path", path)
			serve(r.socket)
		}
	}
}
