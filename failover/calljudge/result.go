package calljudge

import (
	"encoding/json"
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
)

// Kind is that of the objects whose spec is a [Result], named by [catalog.BallotName]. Earlier releases pass them on unread.
const Kind catalog.ObjectKind = "drill-calls"

// Result is what one region has found out about its clients' calls during a drill.
type Result struct {
	// Complete is false until the region has judged the last calls.
	Complete bool `json:"complete"`
	// Calls and Services count what was judged.
	Calls    uint64 `json:"calls"`
	Services int    `json:"services"`
	// TestRequests counts those of the calls that the region has sent itself.
	TestRequests uint64 `json:"testRequests,omitempty"`
	// Baseline is the length of the time before the drill with which the calls were compared.
	Baseline catalog.Duration `json:"baseline"`
	// Partial is true if a part of the drill was not judged, because the region's leader changed.
	Partial bool `json:"partial,omitempty"`
	// Worse has the strongest finding first, and Stranded the most frequent call. Unlisted counts what both leave out.
	Worse    []Finding  `json:"worse,omitempty"`
	Stranded []Stranded `json:"stranded,omitempty"`
	Unlisted int        `json:"unlisted,omitempty"`
	// Unmoved describes the traffic that the drill could not move, one sentence each. ToldToLeave has the services whose DNS
	// provider was told to leave, and had time to follow. Only the region of the scope sets them.
	Unmoved     []string `json:"unmoved,omitempty"`
	ToldToLeave []string `json:"toldToLeave,omitempty"`
	// Proof is nil in the result of an earlier release.
	Proof *Proof `json:"proof,omitempty"`
	// Departure is nil in the result of an earlier release, and empty in any region but that of the scope.
	Departure *Departure `json:"departure,omitempty"`
}

// Departure says whether the real traffic has left the scope, as its machines and the load queries have measured it.
type Departure struct {
	// Left has the services whose traffic has left.
	Left []string `json:"left,omitempty"`
	// Stayed describes the clients that did not follow, and Late those that followed after the objective. Advice says what would
	// move them, and Unknown why there is no evidence for some services. Each entry is a sentence.
	Stayed  []string `json:"stayed,omitempty"`
	Late    []string `json:"late,omitempty"`
	Advice  []string `json:"advice,omitempty"`
	Unknown []string `json:"unknown,omitempty"`
}

// HasStayed reports whether some traffic did not leave. d may be nil.
func (d *Departure) HasStayed() bool { return d != nil && len(d.Stayed) > 0 }

// Proof says which calls of a region's clients succeeded while the traffic was away. Calls that are no worse prove nothing if
// there are none, or if they failed before the drill too.
type Proof struct {
	// Succeeded counts those calls, and Answered has the affected services that got any.
	Succeeded uint64   `json:"succeeded"`
	Answered  []string `json:"answered,omitempty"`
	// Missing describes the clients whose traffic moved, and of which no call is known to have succeeded, one sentence each.
	Missing []string `json:"missing,omitempty"`
	// Quiet has the moved services whose callers have fallen silent. In a drill of all services, that is normal if the callers
	// have moved too, and so it is enough if another region has the service in Answered.
	Quiet []string `json:"quiet,omitempty"`
}

// Stranded is a call that still depended on the scope during the hold, and so would fail in a real loss.
type Stranded struct {
	Caller  string       `json:"caller"`
	Service string       `json:"service"`
	Kind    signals.Kind `json:"kind"`
	// Calls is 0 if only TCP connections have stayed open.
	Calls uint64 `json:"calls"`
	// Why follows the name of the service and "which".
	Why string `json:"why"`
}

// String returns the call as a sentence.
func (s Stranded) String() string {
	amount := "open connections"
	if s.Calls > 0 {
		amount = brief.Count(int(s.Calls), "call")
	}
	return fmt.Sprintf("%s from %s to %s, which %s", amount, s.Caller, describeTarget(s.Service, s.Kind), s.Why)
}

// Enforced reports whether worse calls abort and fail a drill. A fault is meant to make calls worse, so it needs a budget.
func Enforced(d *catalog.Drill) bool {
	return !d.Calls.RecordOnly && (d.Kind != catalog.DrillFault || d.Calls != catalog.CallBudget{})
}

// Key returns that of a region's result.
func Key(drill, region string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: Kind, Name: catalog.BallotName(drill, region)}
}

// Stored returns the results of a drill by region. It ignores one that another region has written.
func Stored(c *catalog.Catalog, drill string, regions ...string) map[string]*Result {
	results := map[string]*Result{}
	for _, region := range regions {
		var r Result
		o := c.Object(Key(drill, region))
		if o != nil && !o.Deleted && o.Version.Region == region && json.Unmarshal(o.Spec, &r) == nil {
			results[region] = &r
		}
	}
	return results
}

// Encode returns the result as the spec of an object. It shortens the lists until they fit.
func (r Result) Encode() []byte {
	const maxWorse, maxStranded = 20, 100
	listed := len(r.Worse) + len(r.Stranded) + r.Unlisted
	r.Worse = r.Worse[:min(len(r.Worse), maxWorse)]
	for keep := maxStranded; ; keep /= 2 {
		r.Stranded = r.Stranded[:min(len(r.Stranded), keep)]
		r.Unlisted = listed - len(r.Worse) - len(r.Stranded)
		spec, _ := json.Marshal(r) // its numbers are finite
		if len(spec) <= catalog.MaxSpec || keep == 0 && (r.Proof == nil || len(r.Proof.Answered) == 0) {
			return spec
		}
		if keep == 0 { // a service that is left out can make the drill unproven, but never makes it pass
			r.Proof = new(*r.Proof)
			r.Proof.Answered = r.Proof.Answered[:len(r.Proof.Answered)/2]
		}
	}
}
