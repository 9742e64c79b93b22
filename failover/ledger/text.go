package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/telemetry/callgraph"
)

// Against returns the evidence against a drill of a place, and what would move the callers, one sentence each. r may be nil.
func (r *Result) Against(place string) []string {
	if r == nil {
		return nil
	}
	// A server sees a masqueraded pod only as its node, so the pods that keep a connection there are named with it.
	stays := map[string]bool{}
	for _, e := range r.Entries {
		stays[e.Service] = stays[e.Service] || e.Fate == Stayed
	}
	return r.describe(place, func(e Entry) bool { return e.Fate.IsAgainst() || e.Source == Pod && e.Fate == Open && stays[e.Service] })
}

// Missing returns why a drill of a place proves less than it should, one sentence each.
func (r *Result) Missing(place string) []string {
	callers := r.describe(place, func(e Entry) bool { return !e.Fate.IsAgainst() && e.Fate != Arrived })
	return append(brief.Most(lists.Map(r.Limits, Limit.String), 10), callers...)
}

// describe returns the first of some callers, and the advice for all of them.
func (r *Result) describe(place string, selects func(Entry) bool) []string {
	var found, advice []string
	for _, e := range r.Entries {
		if selects(e) {
			found = append(found, e.Describe(place))
			advice = lists.AppendNew(advice, e.advice())
		}
	}
	advice = slices.DeleteFunc(advice, func(text string) bool { return text == "" })
	return slices.Concat(brief.Most(found, 10), brief.Most(advice, 5))
}

// Who names the caller.
func (e Entry) Who() string {
	switch {
	case e.Source == Query:
		return "all callers, by the load query"
	case e.Source == Pod:
		return arrivals.PodName(e.Pod, e.Caller) + " in " + e.Region
	case e.Source == Client:
		if name, ok := callgraph.Workload(e.Caller); ok {
			return name.String() + " in " + e.Region
		}
		return cmp.Or(e.Caller, "the clients") + " in " + e.Region
	case e.Workload != "":
		return fmt.Sprintf("%s (%s)", e.Caller, e.Workload)
	}
	return e.Caller
}

// Describe says what the caller did in a drill of a place.
func (e Entry) Describe(place string) string {
	callee := e.Service + " in " + place
	if e.Source == Query {
		if e.Fate == Stayed {
			return fmt.Sprintf("%s still got %.3g of %.3g requests a second, by its load query", callee, e.After, e.Before)
		}
		return fmt.Sprintf("%.3g requests a second left %s, and %.3g arrived elsewhere, by its load query", e.Before, callee, e.After)
	}
	var last time.Duration
	if e.Last != nil {
		last = time.Duration(*e.Last)
	}
	switch who := e.Who(); {
	case e.Fate == Vanished:
		return fmt.Sprintf("%s stopped calling %s, and reached no other server", who, callee)
	case e.Fate == Stayed && e.Stay != nil:
		return fmt.Sprintf("%s still called %s %s after the ramp, %s", who, callee, last, e.Stay.How())
	case e.Fate == Stayed:
		return fmt.Sprintf("%s still called %s %s after the ramp", who, callee, last)
	case e.Fate == Open:
		return fmt.Sprintf("%s still had an open connection to %s", who, callee)
	case e.Fate == Thinned:
		return fmt.Sprintf("%s left %s, but only %.0f %% of its bytes arrived elsewhere", who, callee, 100*e.After/e.Before)
	case e.Fate == Failing && e.Source == Pod:
		return fmt.Sprintf("%s left %s, but some of its connections got no answer elsewhere", who, callee)
	case e.Fate == Failing:
		return fmt.Sprintf("%s left %s, but none of its calls succeeded", who, callee)
	case e.Fate == Unknown:
		return fmt.Sprintf("%s has called %s, and it is unknown where it went, because some servers do not report their callers", who, callee)
	case e.Fate == Idle && last < 0:
		return fmt.Sprintf("%s last called %s %s before the hold, and is not tested without a call in it", who, callee, brief.About(-last))
	case e.Fate == Idle:
		return fmt.Sprintf("%s has called %s, but is not tested, because it made no call during the hold", who, callee)
	case e.Fate == Arrived && e.IsLate:
		return fmt.Sprintf("%s arrived elsewhere, but left %s only %s after the ramp", who, callee, last)
	case e.Fate == Arrived:
		return fmt.Sprintf("%s left %s, and arrived elsewhere", who, callee)
	default: // of a later release
		return fmt.Sprintf("%s, a caller of %s: %s", who, callee, e.Fate)
	}
}

func (e Entry) advice() string {
	switch {
	case e.Fate == Vanished || e.Fate == Thinned || e.Fate == Failing && e.Source == Pod:
		return "see whether the firewalls, NetworkPolicies, routes and load balancers of the remaining servers admit these callers"
	case e.Fate == Idle && e.Source == Machine:
		return "hold for longer than these callers pause, or list those that need no failover under ignoreCallers in the ResolutionPolicy"
	case e.Stay != nil && e.Fate == Open:
		kept := *e.Stay
		kept.IsKept = true
		return kept.Advice()
	case e.Stay != nil:
		return e.Stay.Advice()
	}
	return ""
}

// String returns the limit as a sentence, with what to do about it.
func (l Limit) String() string {
	if l.Count == 0 {
		return l.Clause()
	}
	services := strings.Join(l.Services[:min(len(l.Services), 5)], ", ")
	if l.Count > 5 {
		services += fmt.Sprintf(" and %d more", l.Count-5)
	}
	return "for " + services + ", " + l.Clause()
}

// Clause is like [Limit.String], without the services.
func (l Limit) Clause() string {
	const unseen = "not all callers are known, because "
	names := brief.List(l.Names, 3)
	switch l.Code {
	case Unseen:
		return unseen + "no machine reports the connections; start the servers with the command run or register, " +
			"set capacity.load in the ResolutionPolicy, or require mTLS"
	case UnseenPods:
		return unseen + "no daemon watches the pods; add it with install --node-daemon, " +
			"set capacity.load in the ResolutionPolicy, or require mTLS"
	case Uncounted:
		return "the requests are not counted, because machines see only connections"
	case Blind:
		return unseen + l.Detail
	case OldMachine:
		return unseen + "a machine runs an earlier release of federator; restart run or register there"
	case TooManyCallers:
		return unseen + "there are too many to list; set capacity.load in the ResolutionPolicy"
	case ReportEnded:
		return unseen + "the reports of " + names + " ended or had a gap during the drill"
	case RegionUnreported:
		return unseen + "the reports of the clients in " + names + " are missing; see federator check"
	case NodeUnreported:
		return unseen + "the daemon of node " + names + " has no recent report; see federator check"
	case StandbyUnseen:
		return "no server outside the scope reports its callers; start those with the command run or register too"
	case NoCallers:
		return "no caller was seen, so there is nothing to test; send traffic first, which can take a minute to show"
	case NoResult:
		return "the load query did not give a result in each region, from before the drill until its end; see federator check"
	case ZeroLoad:
		return "the load query showed no traffic before the drill, so it cannot show that any left; correct capacity.load"
	case SmallLoad:
		return "the load is too small to be found again among that of the other regions and the test requests; drill at a busier time"
	case ShortHold:
		return fmt.Sprintf("the hold is too short to see where the traffic went; choose one of at least %s", time.Duration(l.Needs))
	case EndedEarly:
		return "the drill ended before it could show where the traffic went"
	case NoTestRequest:
		return "no client reports whether its calls succeed, or none that is busy and moves; set testRequest in the ResolutionPolicy"
	case Unanswered:
		return "no call succeeded while the traffic was away"
	case Stays:
		return "the traffic cannot leave, because too few endpoints elsewhere may take it; add some, or drill the other services with --service"
	case KeptName:
		return "the calls to the Service's own name in cluster " + names + " were not moved, because that name leaves only pods that are not ready"
	case KeyRemoved:
		return "the calls to the Service's own name in cluster " + names + " were not moved, because " + catalog.KeyRemoved
	case OutsideStays:
		return "the outside traffic was not moved, because no poll in " + names + " was told to leave"
	case SlowProvider:
		return fmt.Sprintf("the outside traffic may not have moved, because its provider needs a hold of %s", time.Duration(l.Needs))
	case Dependency:
		return "calls would fail in a real loss: it calls " + strings.Join(l.Names, ", which calls ") + ", which would be lost too"
	case EgressGateway:
		return "calls would fail in a real loss: it calls " + names + " through an egress gateway that would be lost too"
	case Unexported:
		return "nothing fails over, because the Service is not exported; export it, or if each cluster has its own, " +
			"annotate it with federator.dev/cluster-local=true"
	}
	return string(l.Code) // of a later release
}
