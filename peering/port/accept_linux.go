package port

import (
	"net"
	"os"
	"syscall"
)

// unpolled is an incoming connection that is only a file descriptor. Its owner must call either Close or open, and only once.
type unpolled struct {
	fd     int
	remote net.TCPAddr
}

// acceptUnpolled returns a connection if one is waiting. It leaves all errors to the listener's own Accept.
func acceptUnpolled(l net.Listener) (incoming, bool) {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return nil, false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil, false
	}
	var c unpolled
	var from syscall.Sockaddr
	var acceptErr error
	// Unlike x/sys/unix, package syscall needs no second system call to read the address.
	err = raw.Control(func(fd uintptr) { c.fd, from, acceptErr = syscall.Accept4(int(fd), syscall.SOCK_CLOEXEC) })
	if err != nil || acceptErr != nil {
		return nil, false
	}
	switch from := from.(type) {
	case *syscall.SockaddrInet4:
		c.remote = net.TCPAddr{IP: from.Addr[:], Port: from.Port}
	case *syscall.SockaddrInet6:
		c.remote = net.TCPAddr{IP: from.Addr[:], Port: from.Port}
	}
	return &c, true
}

func (c *unpolled) RemoteAddr() net.Addr { return &c.remote }

func (c *unpolled) Close() error { return syscall.Close(c.fd) }

func (c *unpolled) open() (net.Conn, error) {
	file := os.NewFile(uintptr(c.fd), "connection")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	if conn.RemoteAddr() == nil { // the client has reset the connection
		_ = conn.Close()
		return nil, syscall.ECONNRESET
	}
	return conn, nil
}
