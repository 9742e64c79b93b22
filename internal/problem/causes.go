package problem

// Cause selects the problems that can explain another one. It names them by code, because the packages that declare a cause and
// its effect seldom know each other.
type Cause struct {
	Codes []string
	Link  Link
	// Sudden is true if it cannot explain what began long before it.
	Sudden bool
}

// Link says how a cause must relate to its effect. A problem gets one cause, by the first link in this order that yields one.
type Link int

// The links. Package health implements them.
const (
	// Witness means that the effect is about the cause's replica or its remote region, or that only such replicas have found it.
	Witness Link = iota
	// SameSubject means that both are about the same thing.
	SameSubject
	// SamePlace means that the effect is about a region of the cause, or about a cluster there.
	SamePlace
	// EndpointsThere means that the effect's service has lost endpoints in a region of the cause, and none elsewhere.
	EndpointsThere
	// CallsThere means that the calls to the effect's service fail in a region of the cause.
	CallsThere
	// SameService means that both are about one service, and ServesCalls also that no policy makes its calls fail.
	SameService
	ServesCalls
	// Callee means that the effect's service calls one with any problem that hurts users, and enough of those calls fail.
	Callee
	// Proxy means that the calls to the effect's service time out, and the cause is about the server's Envoy or the caller's.
	Proxy
	// Links is the number of links.
	Links
)

var lostRegion = []string{"isolated", "region-silent", "region-control-plane-lost", "region-out"}

// The causes that many problems have.
var (
	// PausedReplica explains heartbeats, probes and calls between replicas that take too long. PausedVoter explains those of Raft.
	PausedReplica = Cause{Codes: []string{"replica-paused"}, Link: Witness, Sudden: true}
	PausedVoter   = Cause{Codes: []string{"replica-paused"}, Link: SamePlace, Sudden: true}
	// NoLeader explains what a region fails to write.
	NoLeader = InPlace("quorum-lost", "no-leader")
	// LostRegion explains the problems of the region's parts, and LostEndpoints those of the endpoints that a service has there.
	LostRegion    = InPlace(lostRegion...)
	LostEndpoints = Cause{Codes: lostRegion, Link: EndpointsThere}
	// FlappingEndpoint explains most that is wrong with the endpoints of its service.
	FlappingEndpoint = Cause{Codes: []string{"endpoint-flapping"}, Link: SameService}
	// FailingServers say which servers of a service fail.
	FailingServers = Cause{
		Codes: []string{
			"no-healthy-endpoint", "no-primary", "service-lost", "check-never-passed", "all-in-maintenance", "endpoint-flapping", "endpoint-failing",
		},
		Link: ServesCalls,
	}
	// FailedCalls are all causes of what the callers of a service see.
	FailedCalls = []Cause{
		{Codes: lostRegion, Link: CallsThere},
		FailingServers,
		{Link: Callee},
		{Codes: []string{"envoy-overloaded"}, Link: Proxy},
	}
)

// OfSubject selects the problems with these codes that have the subject of the effect.
func OfSubject(codes ...string) Cause { return Cause{Codes: codes, Link: SameSubject} }

// InPlace selects the problems with these codes that are about the region of the effect.
func InPlace(codes ...string) Cause { return Cause{Codes: codes, Link: SamePlace} }
