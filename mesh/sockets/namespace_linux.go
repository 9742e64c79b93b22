package sockets

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/ownconn"
)

// OpenNamespace returns the network namespace of a process. It keeps that and its interfaces alive until [Namespace.Close].
func OpenNamespace(pid int) (Namespace, error) {
	file, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	return Namespace{file}, err
}

// Has reports whether a process is in the namespace.
func (n Namespace) Has(pid int) bool {
	theirs, err := os.Stat(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return false
	}
	own, err := os.Stat("/proc/self/ns/net")
	if n.file != nil {
		own, err = n.file.Stat()
	}
	return err == nil && os.SameFile(own, theirs)
}

// enter calls f on a thread that is in the namespace.
func (n Namespace) enter(f func() error) error {
	if n.file == nil {
		return f()
	}
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // it is never unlocked, so the thread ends with the goroutine
		socket, err := n.file.SyscallConn()
		if err == nil {
			closedErr := socket.Control(func(fd uintptr) { err = unix.Setns(int(fd), unix.CLONE_NEWNET) })
			err = cmp.Or(closedErr, err)
		}
		if err != nil {
			done <- fmt.Errorf("enter a network namespace: %w", err)
			return
		}
		done <- f()
	}()
	return <-done
}

func (n Namespace) dialDiag() (conn *netlink.Conn, err error) {
	err = n.enter(func() (err error) {
		conn, err = netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
		return err
	})
	return conn, err
}

// Connect opens a TCP connection from the namespace, and closes it at once. A server's monitor does not take it for a call.
func (n Namespace) Connect(ctx context.Context, to netip.AddrPort) error {
	return n.enter(func() error {
		conn, err := (&net.Dialer{ControlContext: ownconn.Mark}).DialTCP(ctx, "tcp", netip.AddrPort{}, to)
		if err != nil {
			return err
		}
		_ = conn.SetLinger(0) // a reset leaves no entry in conntrack that would look like a call
		return conn.Close()
	})
}
