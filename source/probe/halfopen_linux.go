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
		if wasRejected, ok := ctx.Value(rejectionKey{}).(*func() bool); ok {
			(*wasRejected)() // releases the socket of an earlier attempt
			*wasRejected = watchForICMP(fd)
		}
	})
	return cmp.Or(closed, err)
}

// watchForICMP keeps a copy of the descriptor, because a failed dial closes the socket, whose error queue has the ICMP error.
func watchForICMP(fd uintptr) func() bool {
	copied, err := unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
	return func() bool {
		if err != nil {
			return false
		}
		defer unix.Close(copied)
		_, _, _, _, err := unix.Recvmsg(copied, make([]byte, 1), nil, unix.MSG_ERRQUEUE|unix.MSG_DONTWAIT)
		return err == nil
	}
}
