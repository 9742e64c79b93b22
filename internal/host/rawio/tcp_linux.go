//go:build !race

package rawio

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Conn returns a connection that reads and writes with raw calls if conn is a real TCP socket, and otherwise conn.
func Conn(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	return &tcpSocket{Conn: conn, raw: raw}
}

// tcpSocket waits through the runtime's poller, so deadlines and Close work as usual.
type tcpSocket struct {
	net.Conn
	raw syscall.RawConn
}

// Read implements net.Conn.
func (s *tcpSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	var n int
	var errno syscall.Errno
	err := s.raw.Read(func(fd uintptr) bool {
		n, errno = transfer(unix.SYS_READ, fd, b)
		return errno != unix.EAGAIN
	})
	if n == 0 && errno == 0 && err == nil {
		return 0, io.EOF
	}
	return n, s.failure("read", err, errno)
}

// Write implements net.Conn.
func (s *tcpSocket) Write(b []byte) (written int, _ error) {
	var errno syscall.Errno
	err := s.raw.Write(func(fd uintptr) bool {
		for errno = 0; errno == 0 && written < len(b); {
			var n int
			n, errno = transfer(unix.SYS_WRITE, fd, b[written:])
			written += n
		}
		return errno != unix.EAGAIN
	})
	return written, s.failure("write", err, errno)
}

// failure returns the error that package net would return.
func (s *tcpSocket) failure(op string, waitErr error, errno syscall.Errno) error {
	if failed, ok := waitErr.(*net.OpError); ok {
		failed.Op = op
	}
	if waitErr != nil || errno == 0 {
		return waitErr
	}
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}

func transfer(call, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		switch errno {
		case 0:
			return int(n), 0
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}
