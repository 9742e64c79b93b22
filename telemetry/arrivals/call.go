package arrivals

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/brief"
)

const (
	// Settle is how long after a withdrawal resolvers may still hand out the address. CoreDNS keeps an answer for 5 s.
	Settle = 6 * time.Second
	// LongestCache is how long a client that does resolve the name again may keep an address. The JVM keeps it for 30 s.
	LongestCache = 30*time.Second + Settle
)

// Call is one caller of one endpoint.
type Call struct {
	*arrivalspb.Caller
	To *arrivalspb.Endpoint
}

// CallsOf returns the callers of some endpoints, the most recent first.
func CallsOf(endpoints ...*arrivalspb.Endpoint) (calls []Call) {
	for _, e := range endpoints {
		for _, c := range e.GetCallers() {
			calls = append(calls, Call{c, e})
		}
	}
	slices.SortStableFunc(calls, func(a, b Call) int { return cmp.Compare(a.Ago(), b.Ago()) })
	return calls
}

// Ago returns the time since the last call that is known.
func (c Call) Ago() time.Duration { return c.Idle.AsDuration() + c.To.Age.AsDuration() }

// Patience returns for how long a caller must be quiet before it counts as gone. That depends on how often it calls.
func (c Call) Patience() time.Duration { return max(3*time.Second, 2*c.Pause.AsDuration()) }

// IsActive reports whether the caller was still calling when its machine looked. One whose kept connection has ended is not.
func (c Call) IsActive() bool {
	idle := c.Idle.AsDuration()
	hasLeft := c.Open == 0 && idle > Settle/2 && c.ConnectionAge.AsDuration() > idle+Settle
	return !hasLeft && idle < min(c.Patience(), 2*time.Minute)
}

// Who names the caller.
func (c Call) Who() string {
	if c.Service != "" {
		return fmt.Sprintf("%s (%s)", c.Address, c.Service)
	}
	return c.Address
}

// Where names the endpoint.
func (c Call) Where() string { return cmp.Or(c.To.Address, c.To.Id) }

// Stay says how a caller still reaches an endpoint that clients should have left. Drills store it.
type Stay struct {
	// Withdrawn is for how long clients have been meant to stay away.
	Withdrawn catalog.Duration `json:"withdrawn"`
	// IsKept is true if the caller's connection is from before that time.
	IsKept        bool             `json:"kept,omitempty"`
	ConnectionAge catalog.Duration `json:"connectionAge,omitempty"`
	// Closing and CannotClose are those of the endpoint.
	Closing     bool   `json:"closing,omitempty"`
	CannotClose string `json:"cannotClose,omitempty"`
	// LeftOpen is why the machine has not closed the caller's connection.
	LeftOpen arrivalspb.Doubt `json:"leftOpen,omitempty"`
}

// Stay returns how the caller reaches an endpoint that was withdrawn so long ago.
func (c Call) Stay(withdrawn time.Duration) Stay {
	age := c.ConnectionAge.AsDuration()
	return Stay{
		Withdrawn:     catalog.Duration(withdrawn.Round(time.Second)),
		IsKept:        age > withdrawn-Settle && age > c.Idle.AsDuration()+time.Second,
		ConnectionAge: catalog.Duration(age.Round(time.Second)),
		Closing:       c.To.Closing,
		CannotClose:   c.To.CannotClose,
		LeftOpen:      c.LeftOpen,
	}
}

// How describes the caller's connections.
func (s Stay) How() string {
	switch withdrawn := time.Duration(s.Withdrawn); {
	case s.IsKept:
		return fmt.Sprintf("on a connection that is %s old", brief.About(time.Duration(s.ConnectionAge)))
	case withdrawn < Settle:
		return "on new connections"
	case withdrawn < LongestCache:
		return "on new connections, so it has not resolved the name again"
	}
	return "on new connections, so it does not resolve the name again"
}

// Advice says what moves the caller, or returns "" if it may still move by itself.
func (s Stay) Advice() string {
	switch {
	case time.Duration(s.Withdrawn) < Settle:
		return ""
	case !s.IsKept:
		return "make the client resolve the name again: a JVM does so after 30 s, and nginx and HAProxy only " +
			"with the settings that federator dns config prints"
	case s.CannotClose != "":
		return "the machine cannot close kept connections, because " + s.CannotClose
	case s.Closing:
		return "the machine leaves the connection open, because " + cmp.Or(doubts[s.LeftOpen], "a call may be under way") +
			"; to close it anyway, pass --close-all-after with a deadline"
	}
	return "to move kept connections, pass --close-connections, or set closeConnections: true in the ResolutionPolicy"
}

// doubts says why a machine leaves a connection open.
var doubts = map[arrivalspb.Doubt]string{
	arrivalspb.Doubt_DOUBT_BUSY:        "it is not idle for 20 ms",
	arrivalspb.Doubt_DOUBT_UNANSWERED:  "no response is known to have followed the client's last data",
	arrivalspb.Doubt_DOUBT_NO_RESPONSE: "the server's last data may be a handshake or a control frame, and no response",
	arrivalspb.Doubt_DOUBT_MULTIPLEXED: "with HTTP/2 one call may wait while others are answered",
}
