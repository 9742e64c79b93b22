package arrivals

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

const (
	// Settle is how long after a withdrawal resolvers may still hand out the address. CoreDNS keeps an answer for 5 s.
	Settle = 6 * time.Second
	// LongestCache is how long a client that does resolve the name again may keep an address. The JVM keeps it for 30 s.
	LongestCache = 30*time.Second + Settle
	// loadLasts is how long the result of a query counts.
	loadLasts = 30 * time.Second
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

// IsKept reports whether the caller's connection is from before clients were meant to stay away, which was so long ago.
func (c Call) IsKept(withdrawn time.Duration) bool {
	age := c.ConnectionAge.AsDuration()
	return age > withdrawn-Settle && age > c.Idle.AsDuration()+time.Second
}

// How says why the caller still reaches an endpoint that was withdrawn so long ago.
func (c Call) How(withdrawn time.Duration) string {
	switch {
	case c.IsKept(withdrawn):
		return fmt.Sprintf("on a connection that is %s old", brief.About(c.ConnectionAge.AsDuration().Round(time.Second)))
	case withdrawn < Settle:
		return "on new connections"
	case withdrawn < LongestCache:
		return "on new connections, so it has not resolved the name again"
	}
	return "on new connections, so it does not resolve the name again"
}

// Advice says what moves the caller, or returns "" if it may still move by itself.
func (c Call) Advice(withdrawn time.Duration) string {
	switch {
	case withdrawn < Settle:
		return ""
	case !c.IsKept(withdrawn):
		return "make the client resolve the name again: a JVM does so after 30 s, and nginx and HAProxy only " +
			"with the settings that federator dns config prints"
	case c.To.CannotClose != "":
		return "the machine cannot close kept connections, because " + c.To.CannotClose
	case c.To.Closing:
		return "the machine leaves the connection open, because " + cmp.Or(doubts[c.LeftOpen], "a call may be under way") +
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

// View finds the arrivals of a service.
type View struct {
	endpoints map[endpointKey]*arrivalspb.Endpoint
	loads     map[endpointKey]*arrivalspb.Load
}

type endpointKey struct{ service, region, cluster, id string }

// NewView indexes a list.
func NewView(list *arrivalspb.ArrivalList) View {
	v := View{map[endpointKey]*arrivalspb.Endpoint{}, map[endpointKey]*arrivalspb.Load{}}
	for _, e := range list.GetEndpoints() {
		v.endpoints[endpointKey{e.Service, e.Region, e.Cluster, e.Id}] = e
	}
	for _, l := range list.GetLoads() {
		if l.Age.AsDuration() < loadLasts {
			v.loads[endpointKey{service: l.Service, region: l.Region}] = l
		}
	}
	return v
}

// Load returns the current result of a service's query in a region, or nil.
func (v View) Load(service catalog.ServiceName, region string) *arrivalspb.Load {
	return v.loads[endpointKey{service: service.String(), region: region}]
}

// Evidence is what is known of the traffic to the endpoints of one service in a scope.
type Evidence struct {
	// Endpoints are those whose machines report.
	Endpoints []*arrivalspb.Endpoint
	// Unseen says why machines do not see all calls, as a clause. It is empty if they do.
	Unseen string
	// Load is nil without a query, or if the query also counts endpoints outside the scope.
	Load *arrivalspb.Load
}

// Of returns the evidence for a service.
func (v View) Of(s *catalog.Service, scope catalog.Scope) (found Evidence) {
	found.Load = v.Load(s.Name, scope.Region)
	for _, b := range locality.AllBackends(s) {
		if b.Set == nil || b.Region != scope.Region {
			continue
		}
		note := func(e *catalog.Endpoint, health catalog.Health) {
			reported := v.endpoints[endpointKey{b.Set.Service.String(), b.Region, b.Set.Cluster, e.ID}]
			switch {
			case !scope.Contains(b.Region, b.Set.Cluster, e.Zone):
				found.Load = nil
			case reported != nil:
				found.Endpoints = append(found.Endpoints, reported)
				if health.Available() {
					found.Unseen = cmp.Or(found.Unseen, reported.Blind)
				}
			case health != catalog.Unhealthy:
				found.Unseen = cmp.Or(found.Unseen, "no machine reports the connections")
			}
		}
		for i := range b.Set.Endpoints {
			note(&b.Set.Endpoints[i], b.HealthOf(i))
		}
		for _, w := range b.Withheld {
			note(w.Endpoint, w.Health)
		}
	}
	return found
}

// HowToMeasure is the advice for a service without evidence.
const HowToMeasure = "start the servers with the command run or register, or set capacity.load in the ResolutionPolicy"
