package callers

import (
	"slices"
	"time"

	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/mesh/sockets"
)

const (
	// leastIdle is how long a connection must have been idle after a response.
	leastIdle = 20 * time.Millisecond
	// handshakeTime is how long a client may take to answer the server's first data in a handshake.
	handshakeTime = 2 * time.Second
	// HTTP's control frames and "100 Continue" have fewer than controlBytes, and one more for each bytesPerControlByte of an upload.
	controlBytes        = 100
	bytesPerControlByte = 50

	noDoubt = arrivalspb.Doubt_DOUBT_UNSPECIFIED
)

// connection is what the looks at one socket have shown.
type connection struct {
	sockets.TCP
	// opened is when it was first known to exist, noticed when it was first listed, and seen when it was last listed.
	opened, noticed, seen time.Time
	// greeted is when the server was first known to have sent data.
	greeted time.Time
	// before has the counters of the last look before the client's latest data.
	before struct {
		received, acknowledged uint64
		acksSent               uint32
	}
	// doubt is why a call may be under way.
	doubt arrivalspb.Doubt
}

// update takes the current state of the socket, and the declared protocol of its port.
func (c *connection) update(s sockets.TCP, protocol string, now time.Time) {
	// TCP's keep-alive adds acknowledgements, which must not make an idle connection doubtful again.
	staysIdle := c.doubt == noDoubt && !c.seen.IsZero() && s.Received == c.Received && s.Acknowledged+s.Unsent == c.Acknowledged
	if s.Received != c.Received {
		c.before.received = c.Received
		c.before.acknowledged = c.Acknowledged
		c.before.acksSent = c.AcksSent
	}
	if c.greeted.IsZero() && s.Acknowledged > 0 {
		c.greeted = now.Add(-s.SinceSent)
	}
	c.TCP = s
	c.seen = now
	if !staysIdle {
		c.doubt = c.findDoubt(protocol)
	}
}

// findDoubt returns why a call may be under way. There is no doubt if the last data was a response, and the connection is idle.
//
// The kernel shows only counters and times, and not all that a server sends is a response. TLS and HTTP/2 end their handshakes after
// the first request has arrived. So the client must have sent again well after the server's first data, or else only once, which
// completes no handshake. Later, HTTP/2 acknowledges uploads and pings with frames that are smaller than a response of HTTP/1.
//
// The kernel's clock has steps of up to 10 ms, so a request and a response often have the same time. That may be a quick response,
// or a new request that waits for a slow one. A request that waits gets an acknowledgement of its own, which tells them apart.
// The first request always gets one, but in HTTP it cannot follow a response.
func (c *connection) findDoubt(protocol string) arrivalspb.Doubt {
	isHTTP := protocol == "http" || protocol == "https"
	isFirstCall := c.SegmentsReceived == 1 && c.Idle() >= handshakeTime
	isQuickResponse := isFirstCall && isHTTP || c.Idle() > c.AckDelay+leastIdle && c.AcksSent == c.before.acksSent
	asked := c.Received - c.before.received
	answered := c.Acknowledged - c.before.acknowledged
	switch {
	case slices.Contains([]string{"grpc", "http2", "h2c", "h2"}, protocol):
		return arrivalspb.Doubt_DOUBT_MULTIPLEXED
	case c.Unread > 0 || c.Unsent > 0 || c.Idle() < leastIdle:
		return arrivalspb.Doubt_DOUBT_BUSY
	case answered == 0 || c.SinceSent > c.SinceReceived || c.SinceSent == c.SinceReceived && !isQuickResponse:
		return arrivalspb.Doubt_DOUBT_UNANSWERED
	case !isFirstCall && c.seen.Sub(c.greeted)-c.SinceReceived < handshakeTime,
		isHTTP && answered < controlBytes+asked/bytesPerControlByte:
		return arrivalspb.Doubt_DOUBT_NO_RESPONSE
	}
	return noDoubt
}
