package port

import (
	"net"

	"golang.org/x/sys/unix"
)

// peerCredentials asks the kernel who connected (SO_PEERCRED, unix(7)).
func peerCredentials(c *net.UnixConn) (uid, gid, pid int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, 0, 0, err
	}
	var cred *unix.Ucred
	var failed error
	err = raw.Control(func(fd uintptr) {
		cred, failed = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err != nil {
		return 0, 0, 0, err
	}
	if failed != nil {
		return 0, 0, 0, failed
	}
	return int(cred.Uid), int(cred.Gid), int(cred.Pid), nil
}
