package drillrun

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// blockedCalls is how many calls of a caller that waits must have been due in unansweredFor.
const blockedCalls, unansweredFor = 10, 3 * calljudge.Step

// hangWatch notices a standby that accepts requests, and never answers. A caller without a timeout reports no error for those. All
// that shows is the number of its requests that wait.
type hangWatch struct {
	callers  map[callerOf]*callerWaits
	findings map[catalog.ServiceName]calljudge.Finding
}

type callerOf struct {
	caller  string
	service catalog.ServiceName
}

type callerWaits struct {
	// perSecond is the rate of its calls before the drill. hung is true if some hung even then.
	perSecond float64
	hung      bool
	// answered is the end of the last step in which a call has ended.
	answered time.Time
}

func (h *hangWatch) of(caller string, service catalog.ServiceName) *callerWaits {
	key := callerOf{caller, service}
	if h.callers[key] == nil {
		h.callers[key] = &callerWaits{}
	}
	return h.callers[key]
}

// watchHangs takes the calls before the drill.
func (w *callWatch) watchHangs(before []calljudge.Sample) {
	w.hangs = hangWatch{callers: map[callerOf]*callerWaits{}, findings: map[catalog.ServiceName]calljudge.Finding{}}
	for _, s := range before {
		c := w.hangs.of(s.Caller, s.Service)
		c.perSecond += float64(s.Calls) / max(1, w.baseline.Seconds())
		c.answered = w.next
	}
	for _, u := range w.load.Unanswered(loadreport.Query{Since: w.next.Add(-calljudge.Step), Until: w.next}) {
		c := w.hangs.of(u.Caller, u.Service)
		c.hung = c.hung || u.Hanging > 0
	}
}

// noteHangs takes the calls that have ended in a step.
func (w *callWatch) noteHangs(samples []calljudge.Sample, step loadreport.Query) {
	for _, s := range samples {
		w.hangs.of(s.Caller, s.Service).answered = step.Until
	}
	hung := map[catalog.ServiceName][]loadreport.Unanswered{}
	for _, u := range w.load.Unanswered(step) {
		c := w.hangs.of(u.Caller, u.Service)
		// A caller that waits for each answer sends no further requests, so none pile up. A gRPC stream always waits.
		isBlocked := u.Kind != loadreport.GRPC && u.Waiting > 0.5 && step.Until.Sub(c.answered) >= unansweredFor &&
			c.perSecond*unansweredFor.Seconds() >= blockedCalls
		target := calljudge.Target{Service: u.Service, Kind: signals.Federated}
		if (u.Hanging > 0 || isBlocked) && !c.hung && u.Kind.CallsFederation() && w.covers(u.Caller, target) && w.proof != nil {
			hung[u.Service] = append(hung[u.Service], u)
		}
	}
	for service, all := range hung {
		worst := slices.MaxFunc(all, func(a, b loadreport.Unanswered) int { return cmp.Compare(a.Waiting, b.Waiting) })
		f := calljudge.Finding{
			Service: service.String(),
			Kind:    signals.Federated,
			Region:  worst.Locality.Region,
			Cluster: worst.Cluster,
			Hanging: true,
			Calls:   uint64(max(1, worst.Waiting)),
			Percent: 100,
			Support: calljudge.OnlyCaller,
			Caller:  worst.Caller,
		}
		isFineThere := func(s calljudge.Sample) bool {
			return s.Service == service && s.Caller != worst.Caller && s.Cluster == worst.Cluster && s.Succeeded() > 0
		}
		if slices.ContainsFunc(all, func(u loadreport.Unanswered) bool { return u.Caller != worst.Caller }) {
			f.Support = calljudge.Several
			f.Caller = ""
		} else if slices.ContainsFunc(samples, isFineThere) {
			f.Support = calljudge.Disputed
		}
		w.hangs.findings[service] = f
	}
}

func (h *hangWatch) list() []calljudge.Finding {
	return slices.SortedFunc(maps.Values(h.findings), func(a, b calljudge.Finding) int { return cmp.Compare(a.Service, b.Service) })
}
