package workloadapi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/port"
)

// socketPoll is how often the server checks that its socket file still exists.
const socketPoll = 2 * time.Second

// keepListening serves at path until ctx ends. It creates the socket again when it is removed, for
// example together with the runtime directory of a service. Open connections are not affected.
func (s *Server) keepListening(ctx context.Context, server *grpc.Server, path string) error {
	l := &listener{server: s, warn: rate.Sometimes{Interval: time.Minute}, open: map[int]int{}}
	for {
		if wait.Retry(ctx, s.log, "open the socket", wait.AnyError, func() (err error) { l.Listener, err = listen(path); return err }) != nil {
			return nil // ctx has ended
		}
		s.log.Info("serving the Workload API", "SPIFFE_ENDPOINT_SOCKET", "unix://"+path, "identities", len(s.entries))
		err := serveUntilRemoved(server, l, path)
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		s.log.Warn("the socket was removed; opening it again", "path", path)
	}
}

func listen(path string) (net.Listener, error) {
	if err := files.MakePublicDir(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("the directory of the socket: %w", err)
	}
	return port.ListenLocal(path)
}

// serveUntilRemoved returns nil when the server is stopped, or when path no longer is the socket of l.
func serveUntilRemoved(server *grpc.Server, l *listener, path string) error {
	own, _ := os.Lstat(path) // if it is gone already, the first poll notices
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(socketPoll):
		}
		if found, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(own, found) {
			// Closing must not remove what another process has put at the path.
			l.Listener.(interface{ SetUnlinkOnClose(bool) }).SetUnlinkOnClose(false)
			_ = l.Close()
			<-ended
			return nil
		}
	}
}
