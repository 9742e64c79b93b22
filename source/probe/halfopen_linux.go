package probe

import (
	"cmp"
	"context"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/ownconn"
)

// PrepareSocket is the [net.Dialer.ControlContext] for a [DialFunc].
//
// A plain TCP check must not reach the server's program: MariaDB blocks an address after 100 connections that send nothing, and
// others log each one. So the kernel is told to delay the last packet of the handshake, and to close with a reset. The server's
// kernel has then shown that the port is open, and forgets the connection before the program can accept it.
func PrepareSocket(ctx context.Context, network, address string, socket syscall.RawConn) (err error) {
	if ctx.Value(halfOpenKey{}) == nil {
		return ownconn.Mark(ctx, network, address, socket)
	}
	closed := socket.Control(func(fd uintptr) {
		err = cmp.Or(
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0),
			unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}))
	})
	return cmp.Or(closed, err)
}
