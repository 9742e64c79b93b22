package ledger

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/telemetry/arrivals"
)

// maxNamed limits the services that one [Limit] names.
const maxNamed = 20

// Result is the evidence of a drill. It is stored, so its fields and values never change their meaning.
type Result struct {
	// Entries has the callers of the scope, the worst fate first. Unlisted counts those that did not fit.
	Entries  []Entry `json:"entries,omitempty"`
	Unlisted int     `json:"unlisted,omitempty"`
	// Limits are what the drill could not show.
	Limits []Limit `json:"limits,omitempty"`
}

// Source is what has seen a caller.
type Source string

// The sources.
const (
	Machine Source = "machine" // a server's machine, which sees addresses and bytes
	Client  Source = "client"  // the caller itself, which is a sidecar, a gateway or a gRPC client
	Pod     Source = "pod"     // the node of a calling pod, which sees its connections
	Query   Source = "query"   // a load query, which sees the requests of all callers together
)

// Fate is what a caller did while its traffic was moved away.
type Fate string

// The fates, the worst first.
const (
	Vanished Fate = "vanished" // it stopped calling the scope, and reached no other server
	Stayed   Fate = "stayed"   // it still called the scope
	Open     Fate = "open"     // it still had a connection there
	Thinned  Fate = "thinned"  // only a part of its traffic arrived
	Failing  Fate = "failing"  // its calls went elsewhere, and none succeeded
	Unknown  Fate = "unknown"  // it may have gone to a server that does not report
	Idle     Fate = "idle"     // it made no call
	Arrived  Fate = "arrived"  // it was seen outside the scope, and no longer inside it
)

func (f Fate) rank() int {
	return slices.Index([]Fate{Vanished, Stayed, Open, Thinned, Failing, Unknown, Idle, Arrived}, f)
}

// IsAgainst reports whether a real loss of the scope would have made the caller's calls fail.
func (f Fate) IsAgainst() bool { return f == Vanished || f == Stayed }

// Entry is one caller of one service.
type Entry struct {
	Service string `json:"service"`
	Source  Source `json:"source"`
	// Caller is the address that a machine saw, and Workload the only service there. For a client or a pod, Caller is its workload, and
	// Region its region. A query has neither.
	Caller   string `json:"caller,omitempty"`
	Workload string `json:"workload,omitempty"`
	Region   string `json:"region,omitempty"`
	// Pod is one of the workload's pods, and the one that has stayed if any has.
	Pod  string `json:"pod,omitempty"`
	Fate Fate   `json:"fate"`
	// Last is the time from the end of the ramp to its last call in the scope. It is negative if that came earlier.
	Last *catalog.Duration `json:"last,omitempty"`
	// IsLate is true if that was after the objective.
	IsLate bool `json:"late,omitempty"`
	// Before is its traffic at the beginning, and After what arrived of it, or else what stayed. A machine counts the bytes a
	// second of a steady caller, and a query requests a second.
	Before float64 `json:"before,omitempty"`
	After  float64 `json:"after,omitempty"`
	// Stay says how it still reached the scope.
	Stay *arrivals.Stay `json:"stay,omitempty"`
}

// Code says what kind of evidence is missing.
type Code string

// The codes. [Limit.String] explains each.
const (
	Unseen           Code = "unseen"
	UnseenPods       Code = "unseen-pods"
	Uncounted        Code = "uncounted"
	Blind            Code = "blind"
	OldMachine       Code = "old-machine"
	TooManyCallers   Code = "too-many-callers"
	ReportEnded      Code = "report-ended"
	StandbyUnseen    Code = "standby-unseen"
	RegionUnreported Code = "region-silent"
	NodeUnreported   Code = "node-silent"
	NoCallers        Code = "no-callers"
	NoResult         Code = "no-result"
	ZeroLoad         Code = "zero-load"
	SmallLoad        Code = "small-load"
	ShortHold        Code = "short-hold"
	EndedEarly       Code = "ended-early"
	NoTestRequest    Code = "no-test-request"
	Unanswered       Code = "unanswered"
	Stays            Code = "stays"
	KeptName         Code = "kept-name"
	KeyRemoved       Code = "key-removed"
	OutsideStays     Code = "outside-stays"
	SlowProvider     Code = "slow-provider"
	Dependency       Code = "dependency"
	EgressGateway    Code = "egress-gateway"
	Unexported       Code = "unexported"
)

// Limit is something that a drill could not show.
type Limit struct {
	Code Code `json:"code"`
	// Services are some of the services that it concerns, and Count is their number.
	Services []string `json:"services,omitempty"`
	Count    int      `json:"count,omitempty"`
	// Names are the servers, clusters, regions or called services that the code is about.
	Names []string `json:"names,omitempty"`
	// Needs is the hold that would have been enough.
	Needs catalog.Duration `json:"needs,omitempty"`
	// Detail has a machine's own words.
	Detail string `json:"detail,omitempty"`
}

// Add adds limits of a service. Services with the same limit share one.
func (r *Result) Add(service catalog.ServiceName, limits ...Limit) {
	for _, l := range limits {
		r.add(service.String(), l)
	}
}

func (r *Result) add(service string, l Limit) {
	i := slices.IndexFunc(r.Limits, func(o Limit) bool {
		return o.Code == l.Code && o.Needs == l.Needs && o.Detail == l.Detail && slices.Equal(o.Names, l.Names) && o.Count > 0
	})
	if i < 0 {
		i = len(r.Limits)
		r.Limits = append(r.Limits, l)
	}
	shared := &r.Limits[i]
	shared.Count++
	if len(shared.Services) < maxNamed {
		shared.Services = append(shared.Services, service)
	}
}

func (r *Result) sort() {
	slices.SortFunc(r.Entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Fate.rank(), b.Fate.rank()), cmp.Compare(a.Service, b.Service), cmp.Compare(a.Source, b.Source),
			cmp.Compare(a.Caller, b.Caller), cmp.Compare(a.Region, b.Region))
	})
}

// Shortened returns the result with at most n entries and n limits, which must be at least 1. It keeps the worst, so the verdict is
// the same.
func (r *Result) Shortened(n int) *Result {
	entries := r.Entries[:min(len(r.Entries), n)]
	return &Result{Entries: entries, Unlisted: r.Unlisted + len(r.Entries) - len(entries), Limits: r.Limits[:min(len(r.Limits), n)]}
}

// HasFailed reports whether there is evidence against the drill. r may be nil.
func (r *Result) HasFailed() bool {
	return r != nil && len(r.Entries) > 0 && r.Entries[0].Fate.IsAgainst()
}
