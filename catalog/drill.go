package catalog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

// The kinds of object that make up drills. Drills, ballots and samples are written only by the
// region that they name, with dedicated commands. Any authorized operator can write gates and
// schedules.
const (
	KindDrill        ObjectKind = "drill"         // Spec is a [Drill], named by its ID
	KindBallot       ObjectKind = "ballot"        // Spec is a [Ballot], named by [BallotName]
	KindDrillSamples ObjectKind = "drill-samples" // Spec is a [DrillSamples], named by [BallotName]
	KindGate         ObjectKind = "gate"          // Spec is a [Gate]
	KindSchedule     ObjectKind = "schedule"      // Spec is a [Schedule]
)

// BallotName returns the object name of a region's ballot for a drill.
func BallotName(drill, region string) string { return drill + "@" + region }

// DrillKind is what a drill does to its scope.
type DrillKind string

// The kinds of drill.
const (
	// DrillEvacuate moves traffic away from the scope.
	DrillEvacuate DrillKind = "evacuate"
	// DrillIsolate simulates a partition: the region's replicas neither accept traffic from
	// other regions nor send them any.
	DrillIsolate DrillKind = "isolate"
	// DrillFault delays or fails the requests to the scope's service. It affects the xDS clients of
	// the replicas in the scope's region, wherever their requests go.
	DrillFault DrillKind = "fault"
)

// Scope is what a drill takes out of service: a region, optionally narrowed to a zone or a
// cluster, to one service, or both.
type Scope struct {
	// Region is the region that the drill affects.
	Region string `json:"region"`
	// Zone narrows the scope to one zone of the region.
	Zone string `json:"zone,omitempty"`
	// Cluster narrows it to one cluster of the region.
	Cluster string `json:"cluster,omitempty"`
	// Service narrows it to one service, written as NAMESPACE/NAME.
	Service ServiceName `json:"service,omitzero"`
}

// String returns the scope in words, such as "us-west/a" or "us-west, cluster
// west-1, service shop/checkout".
func (s Scope) String() string {
	out := Locality{Region: s.Region, Zone: s.Zone}.String()
	if s.Cluster != "" {
		out += ", cluster " + s.Cluster
	}
	if s.Service != (ServiceName{}) {
		out += ", service " + s.Service.String()
	}
	return out
}

// Concerns reports whether a drill of the scope may touch the service.
func (s Scope) Concerns(service ServiceName) bool {
	return s.Service == (ServiceName{}) || s.Service == service
}

// Contains reports whether the scope has the endpoints in one zone of a cluster. It ignores the scope's service.
func (s Scope) Contains(region, cluster, zone string) bool {
	return s.Region == region && (s.Zone == "" || s.Zone == zone) && (s.Cluster == "" || s.Cluster == cluster)
}

// Touches reports whether the scope contains any endpoint of a backend, whatever its health. It ignores the scope's service.
func (s Scope) Touches(b Backend) bool {
	return b.Set != nil && slices.ContainsFunc(b.Set.Endpoints, func(e Endpoint) bool { return s.Contains(b.Region, b.Set.Cluster, e.Zone) })
}

// Overlaps reports whether drills with the two scopes could affect the same service, and so
// must not run together. All scopes overlap except those of two different services.
func (s Scope) Overlaps(o Scope) bool { return s.Concerns(o.Service) || o.Concerns(s.Service) }

// Shape is the timing of a drill. Traffic moves away during Ramp, stays away for Hold, and
// comes back during Return.
type Shape struct {
	// Ramp is the time over which traffic moves away.
	Ramp Duration `json:"ramp,omitempty"`
	// Hold is how long it stays away.
	Hold Duration `json:"hold"`
	// Return is the time over which it moves back.
	Return Duration `json:"return,omitempty"`
}

// Length returns the total duration of the ramp, the hold and the return.
func (s Shape) Length() time.Duration {
	return time.Duration(s.Ramp) + time.Duration(s.Hold) + time.Duration(s.Return)
}

// DrillPhase is where in its [Shape] a drill is.
type DrillPhase string

// The phases, in order.
const (
	PhasePending DrillPhase = "pending" // the regions have not agreed yet
	PhaseRamp    DrillPhase = "ramp"    // traffic is leaving
	PhaseHold    DrillPhase = "hold"    // traffic is away
	PhaseReturn  DrillPhase = "return"  // traffic is coming back
	PhaseOver    DrillPhase = "over"    // nothing is taken away any more
)

// Phase returns the phase of a drill that has been running for elapsed.
func (s Shape) Phase(elapsed time.Duration) DrillPhase {
	switch ramp, hold := time.Duration(s.Ramp), time.Duration(s.Hold); {
	case elapsed < ramp:
		return PhaseRamp
	case elapsed < ramp+hold:
		return PhaseHold
	case elapsed < s.Length():
		return PhaseReturn
	}
	return PhaseOver
}

// drillStep is 5 %, in parts per million. A drill moves traffic in steps of this size, because each recomputes all resolutions.
const drillStep = 50_000

// Share returns the fraction of traffic that has left the scope after the given time, in parts
// per million and in steps of 5 %. It reaches 100 % only at the end of the ramp, and returns
// to 0 only at the end of the drill.
func (s Shape) Share(elapsed time.Duration) uint32 {
	fraction := func(part, whole time.Duration) uint32 {
		steps := int64(1_000_000/drillStep) * int64(part) / max(1, int64(whole))
		return max(drillStep, uint32(steps)*drillStep)
	}
	ramp, hold := time.Duration(s.Ramp), time.Duration(s.Hold)
	switch s.Phase(elapsed) {
	case PhaseRamp:
		return fraction(max(0, elapsed), ramp)
	case PhaseHold:
		return 1_000_000
	case PhaseReturn:
		return fraction(s.Length()-elapsed, s.Length()-ramp-hold)
	}
	return 0
}

// DrillState says whether a drill is being voted on, is running or has ended.
type DrillState string

// The states of a drill.
const (
	DrillPending DrillState = "pending" // votes are being collected
	DrillRunning DrillState = "running" // a majority of the regions has granted it
	DrillEnded   DrillState = "ended"   // see [Drill.Outcome]
)

// DrillOutcome is how a drill ended.
type DrillOutcome string

// The outcomes.
const (
	OutcomeSucceeded   DrillOutcome = "succeeded"   // it ran to its end
	OutcomeStopped     DrillOutcome = "stopped"     // an operator ended it
	OutcomeAborted     DrillOutcome = "aborted"     // a rule, an alarm or a gate ended it
	OutcomeInterrupted DrillOutcome = "interrupted" // something with precedence took its place
	OutcomeRefused     DrillOutcome = "refused"     // no majority of the regions granted it
	OutcomeFailed      DrillOutcome = "failed"      // it could not be carried out
)

// Drill is a planned, time-limited removal of a [Scope]. Only the coordinating region writes
// it. Every region times it on its own clock, so it ends everywhere even if the coordinator
// fails.
type Drill struct {
	ID    string    `json:"id"`
	Kind  DrillKind `json:"kind"`
	Scope Scope     `json:"scope"`
	Shape Shape     `json:"shape"`
	// Fault is what a drill of kind [DrillFault] injects during the hold. Its percentages rise
	// during the ramp, and fall during the return.
	Fault *traffic.Fault `json:"fault,omitempty"`
	// Objective is how long after the ramp answers may still contain the scope. The report
	// says whether it was met.
	Objective Duration `json:"objective,omitempty"`
	// Calls says how much worse calls may get. Regions of releases before it ignore it, and judge no calls.
	Calls CallBudget `json:"calls,omitzero"`
	// WatchAfter is for how long after the return calls are still judged. The default is [DefaultWatchAfter].
	WatchAfter Duration `json:"watchAfter,omitempty"`
	// CloseConnections makes machines close their kept connections, as the field of [Policy] does.
	CloseConnections bool `json:"closeConnections,omitempty"`
	// CloseAllAfter is how long after the ramp machines also close the connections on which a call may be under way. Zero is never.
	CloseAllAfter Duration `json:"closeAllAfter,omitempty"`
	// Forced is true if the operator started the drill although its plan was unsafe. Safety rules do not abort it, but it still
	// never leaves a service without endpoints.
	Forced bool    `json:"forced,omitempty"`
	Alarms []Alarm `json:"alarms,omitempty"`
	Reason string  `json:"reason,omitempty"`
	Actor  string  `json:"actor"`
	// Region is the coordinator. Schedule is empty if an operator started the drill.
	Region   string     `json:"region"`
	Schedule string     `json:"schedule,omitempty"`
	Created  time.Time  `json:"created"`
	State    DrillState `json:"state"`
	// Begun is when a majority had granted it, by the clock of Region.
	Begun   time.Time    `json:"begun,omitzero"`
	Ended   time.Time    `json:"ended,omitzero"`
	Outcome DrillOutcome `json:"outcome,omitempty"`
	Detail  string       `json:"detail,omitempty"`
}

// Ballot is one region's state for a drill: its vote, its progress, and whether it has aborted
// the drill. An abort by any region ends the drill everywhere, permanently.
type Ballot struct {
	Drill  string `json:"drill"`
	Region string `json:"region"`
	// Granted is the vote. A region grants no overlapping drill until this one is Released.
	// Reason explains a refusal.
	Granted  bool   `json:"granted"`
	Released bool   `json:"released,omitempty"`
	Reason   string `json:"reason,omitempty"`
	// Scope is that of the drill, so that a vote can be judged without it.
	Scope Scope `json:"scope"`
	// Elapsed is the drill's progress when the region last wrote the ballot. Its replicas
	// continue from there after a restart.
	Elapsed Duration `json:"elapsed,omitempty"`
	// Extended is what operators in this region added to the hold.
	Extended Duration `json:"extended,omitempty"`
	// Acks are the phases that have taken effect in the region's answers.
	Acks []PhaseAck `json:"acks,omitempty"`
	End  *DrillEnd  `json:"end,omitempty"`
}

// PhaseAck is one phase that took effect in a region.
type PhaseAck struct {
	Phase DrillPhase `json:"phase"`
	At    time.Time  `json:"at"` // by the region's clock
}

// DrillEnd is a region's request to end a drill immediately.
type DrillEnd struct {
	Outcome DrillOutcome `json:"outcome"`
	Reason  string       `json:"reason"`
	Actor   string       `json:"actor,omitempty"` // the operator who stopped the drill, if any
	At      time.Time    `json:"at"`              // by the region's clock
}

// Alarm is an external check that must pass while a drill runs. Exactly one of URL and Query
// is set.
type Alarm = canary.Alarm

// Gate is a lock that a service can require to be open during drills; see [Safety]. Only the
// operators that it lists can open it.
type Gate struct {
	Operators []string  `json:"operators"`
	OpenUntil time.Time `json:"openUntil,omitzero"`
	OpenedBy  string    `json:"openedBy,omitempty"`
}

// Schedule starts a drill at regular times. The region that it names coordinates the drills.
type Schedule struct {
	// Region coordinates the drills. The default is the region where you apply the schedule.
	Region string `json:"region"`
	// Days are weekdays, such as tue. The default is every day.
	Days []string `json:"days,omitempty"`
	// At are the times of day in UTC, such as "10:00".
	At []string `json:"at"`
	// Blocked lists the windows in which no drill starts, and a running one is interrupted.
	Blocked []Window `json:"blocked,omitempty"`
	// Suspend keeps the schedule from starting drills.
	Suspend bool `json:"suspend,omitempty"`

	// Kind is evacuate or isolate.
	Kind  DrillKind `json:"kind"`
	Scope Scope     `json:"scope"`
	Shape Shape     `json:"shape"`
	// Objective is how long after the ramp an answer may still name the scope. It decides the verdict.
	Objective Duration `json:"objective,omitempty"`
	// Calls says how much worse the calls of applications may get before the drill is aborted.
	Calls CallBudget `json:"calls,omitzero" protocol:"19"`
	// CloseConnections makes machines close the kept connections in the scope.
	CloseConnections bool `json:"closeConnections,omitempty" protocol:"22"`
	// Alarms abort a drill if they fail.
	Alarms []Alarm `json:"alarms,omitempty"`
}

// Window is a time in which scheduled drills are blocked: From and To both as
// dates with a time (RFC 3339), or both as times of day ("15:04", UTC; over
// midnight if To is not later) on Days.
type Window struct {
	// From is the beginning, as a time of day in UTC or in RFC 3339.
	From string `json:"from"`
	// To is the end, in the same form.
	To string `json:"to"`
	// Days restricts a daily window to these weekdays.
	Days []string `json:"days,omitempty"`
}

// Safety is the minimum that must remain of a service during a drill or an evacuation.
type Safety struct {
	// MinRegions is how many regions have to serve it.
	MinRegions uint32 `json:"minRegions,omitempty"`
	// MinEndpointsPercent is the share of all endpoints that must keep serving, 0 to 100.
	MinEndpointsPercent uint32 `json:"minEndpointsPercent,omitempty"`
	// Gates have to be open while a drill touches it.
	Gates []string `json:"gates,omitzero"`
}

// FromKubernetes is the prefix of [Drill.Actor] for drills started from Kubernetes:
// "kubernetes:CLUSTER/NAMESPACE/NAME".
const FromKubernetes = "kubernetes:"

// ByUser reports whether users of a Kubernetes namespace began the drill.
func (d *Drill) ByUser() bool { return strings.HasPrefix(d.Actor, FromKubernetes) }

// DrillSamples counts one region's answers before, during and after a drill.
type DrillSamples struct {
	Drill  string `json:"drill"`
	Region string `json:"region"`
	// Start is when the first bucket begins, by the region's clock; each is Step long.
	Start   time.Time      `json:"start"`
	Step    Duration       `json:"step"`
	Buckets []SampleBucket `json:"buckets"`
}

// SampleBucket counts the answers of one step of time.
type SampleBucket struct {
	// Lookups counts the DNS queries for services. Failed counts those for an existing service
	// that got an error or no address.
	Lookups uint64 `json:"lookups"`
	Failed  uint64 `json:"failed,omitempty"`
	// Named counts the answers that name an endpoint of the region, by region.
	Named map[string]uint64 `json:"named,omitempty"`
	// Scope counts the answers that name an endpoint of the drill's scope.
	Scope uint64 `json:"scope,omitempty"`
	// P50 and P99 are how long answers took inside the replica.
	P50 Duration `json:"p50,omitempty"`
	P99 Duration `json:"p99,omitempty"`
	// Requests are those of the region's xDS clients to the drilled services. They are stored
	// as [DrillRequests].
	Requests RequestCounts `json:"requests,omitzero"`
}

// DrillInForce is the current effect of a [DrillEvacuate] drill on resolutions.
type DrillInForce struct {
	ID    string
	Scope Scope
	// Share is the part of its traffic that the scope has lost, in parts per million.
	Share uint32
	// Begun orders drills. Of two drills on one service, the earlier takes effect, then the
	// one with the lower ID.
	Begun  time.Time
	Forced bool
}

// Compare orders drills by precedence.
func (d DrillInForce) Compare(o DrillInForce) int {
	return cmp.Or(d.Begun.Compare(o.Begun), strings.Compare(d.ID, o.ID))
}

// DrillView is everything known of one drill now.
type DrillView struct {
	// Drill is this replica's view of the drill. State is [DrillEnded], with a matching
	// outcome, as soon as any region aborts the drill or its time runs out here. Shape
	// includes all extensions.
	Drill
	// Recorded is the state that the coordinating region has written.
	Recorded DrillState
	// Ballots are ordered by region.
	Ballots []Ballot
	// Elapsed is how long the drill has run by this replica's timer.
	Elapsed time.Duration
	Phase   DrillPhase
	// End is the earliest request of any region to end the drill, if there is one.
	End *DrillEnd
}

// Ballot returns a region's ballot, or nil.
func (v *DrillView) Ballot(region string) *Ballot {
	if i := slices.IndexFunc(v.Ballots, func(b Ballot) bool { return b.Region == region }); i >= 0 {
		return &v.Ballots[i]
	}
	return nil
}

// Share returns the fraction of its traffic that the scope has currently lost, in parts per million.
func (v *DrillView) Share() uint32 {
	if v.State != DrillRunning || v.Kind != DrillEvacuate {
		return 0
	}
	return v.Shape.Share(v.Elapsed)
}
