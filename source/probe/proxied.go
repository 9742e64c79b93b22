package probe

import (
	"errors"
	"net"
	"os"
	"time"
)

// closeWait is how long a proxy has to close a connection that it cannot pass on, in addition
// to the round-trip time. A probe of a healthy endpoint that sends nothing takes this long.
const closeWait = 100 * time.Millisecond

var errClosedAtOnce = errors.New("the endpoint accepted the connection and closed it at once; if it is an Envoy with --serve, the program behind it is down")

// staysOpen fails if the peer closes a new connection without sending anything. The kernel
// accepts connections for a proxy even while the program behind it is down, so an immediate
// close is the only sign of that.
func staysOpen(conn net.Conn, roundTrip, timeout time.Duration) error {
	left := timeout - roundTrip
	if left <= 0 { // a pause of this process has extended the timeout
		left = timeout
	}
	wait := min(closeWait+roundTrip, left/2)
	if err := conn.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return errClosedAtOnce
	}
	if n, err := conn.Read(make([]byte, 1)); n == 0 && !errors.Is(err, os.ErrDeadlineExceeded) {
		return errClosedAtOnce
	}
	return nil
}
