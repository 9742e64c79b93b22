package podagent

import (
	"cmp"
	"context"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
)

// dialProgram connects to the pod's own program. The socket's priority tells the capture rules not to redirect it to Envoy.
func dialProgram(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, conn syscall.RawConn) error {
		var optionErr error
		err := conn.Control(func(fd uintptr) {
			optionErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PRIORITY, sidecar.ProgramPriority)
		})
		return cmp.Or(err, optionErr)
	}}
	return dialer.DialContext(ctx, network, address)
}
