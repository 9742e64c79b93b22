package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/arrivals"
)

const (
	// maxFollowed limits the callers of one service.
	maxFollowed = 5000
	// reportDelay is how long after a request a client may report it.
	reportDelay = 2 * time.Second
	// A machine's rates are averages, which have followed a change after ratesFollow. Those of a caller that pauses for longer
	// than steadyPause vary too much to be compared.
	ratesFollow = 20 * time.Second
	steadyPause = 2 * time.Second
	// A reporting client is overdue after overdueCalls of its calls, and any caller after three of its pauses, but not before
	// minOverdue.
	overdueCalls = 50
	minOverdue   = 12 * time.Second
	// busyRate is the calls a second from which a client can speak for the callers that report no outcomes.
	busyRate = 1
)

// Times are those of a drill. No call should reach its scope from Deadline until Restored.
type Times struct {
	// Shifted is the end of the ramp, and Restored the beginning of the return.
	Begun, Shifted, Deadline, Restored time.Time
	// isCutShort is true if the drill was stopped or aborted before the end of its hold.
	isCutShort bool
}

// EndAt takes the time at which the drill has ended, which is zero while it runs.
func (t *Times) EndAt(ended time.Time) {
	if !ended.IsZero() && ended.Before(t.Restored) {
		t.Restored = ended
		t.isCutShort = true
	}
}

// TimesOf returns the times of a drill that began at a time, if it runs to its end.
func TimesOf(d *catalog.Drill, begun time.Time) Times {
	shifted := begun.Add(time.Duration(d.Shape.Ramp))
	return Times{
		Begun:    begun,
		Shifted:  shifted,
		Deadline: shifted.Add(max(time.Duration(d.Objective), arrivals.Settle)),
		Restored: shifted.Add(time.Duration(d.Shape.Hold)),
	}
}

// Watch follows the callers of a scope through a drill. Its first look must be from the beginning of the drill.
type Watch struct {
	// Times may change while the drill runs, because an operator can extend or stop it.
	Times
	scope catalog.Scope
	// workloads returns the services that a SPIFFE ID serves.
	workloads func(string) []catalog.ServiceName
	services  map[catalog.ServiceName]*service
	// leaving has the services whose endpoints in the scope's region are all in the scope, so that their own calls move with them.
	leaving map[catalog.ServiceName]bool
	// heard is when the reports of each region's clients were last complete.
	heard map[string]time.Time
	// nodes has the time of the last look of each Kubernetes node's daemon, which is zero if it has reported none.
	nodes map[string]time.Time
	// unexported are the Kubernetes Services in the scope that do not fail over.
	unexported []string
}

// service has the evidence for one service.
type service struct {
	// first is its account at the beginning, and last the latest one.
	first, last Account
	// stays is true if the drill could not move it at some time, and kept has the calls to its own name that it could not move.
	stays bool
	kept  *Limit
	// servers has those of the scope, also after they have left the catalog.
	servers map[string]*server
	// seenUntil is the time up to which machines have seen all calls, inside and outside the scope.
	seenUntil  time.Time
	callers    map[callerKey]*caller
	hasTooMany bool
	// isTested is true if it gets test requests, and isAnswered once one of them or a pod's connection has succeeded in the hold.
	isTested, isAnswered bool
	// takers is the number of servers that take over from the scope. It is known only if machines see callers.
	takers int
	query  query
}

// server says for which time a machine has seen all callers of an endpoint.
type server struct {
	until time.Time
	// flaw is why it does not see them now, and hasGap is true if it has missed some during the drill.
	flaw   *Limit
	hasGap bool
}

// callerKey is an address as a machine sees it, or a SPIFFE ID or a workload in the region of its reports.
type callerKey struct {
	source       Source
	name, region string
}

type caller struct {
	// workloads are the services that the caller runs. If it [mayLeave], another caller with one of them can arrive for it.
	workloads []string
	mayLeave  bool
	// isMember is true if it has called the scope, before or during the drill.
	isMember bool
	// Its last call in the scope was between inside and quietFrom. outside is its last call elsewhere, and arrived is true if one
	// of those was in the hold, and is not known to have failed.
	inside, quietFrom, outside time.Time
	arrived                    bool
	// open counts its connections or requests in the scope at the last look.
	open float64
	// patience is how long it must be quiet to have left the scope. overdue is how long it must be quiet everywhere to have
	// vanished. It is zero unless the caller was calling regularly when the drill began.
	patience, overdue time.Duration
	// before is its rate at the beginning, and after its highest rate outside the scope once the averages had followed, or -1.
	before, after float64
	// takers counts the servers that take over and have seen it in the hold.
	takers int
	// isBusy is true if a client has reported enough calls outside the scope for their failures to be noticed.
	isBusy bool
	stay   arrivals.Stay
	// isRelayed is true for an address whose arrival the caller's own node shows. pod names the pod that matters most of a workload,
	// or the one at an address.
	isRelayed bool
	pod       string
	// Connections of its pods went unanswered outside the scope between these times.
	unansweredFrom, unansweredUntil time.Time
}

// NewWatch returns a watch of the services that have endpoints in a scope. workloads returns the services that a SPIFFE ID serves.
func NewWatch(scope catalog.Scope, t Times, services []*catalog.Service, workloads func(string) []catalog.ServiceName) *Watch {
	w := &Watch{
		Times:     t,
		scope:     scope,
		workloads: workloads,
		services:  map[catalog.ServiceName]*service{},
		leaving:   map[catalog.ServiceName]bool{},
		heard:     map[string]time.Time{},
		nodes:     map[string]time.Time{},
	}
	for _, s := range services {
		if scope.Concerns(s.Name) && slices.ContainsFunc(locality.AllBackends(s), scope.Touches) {
			w.services[s.Name] = &service{}
			w.leaving[s.Name] = hasAllInRegion(scope, s)
		}
	}
	return w
}

// NoteTest says that a service gets test requests, and whether one has succeeded in the hold.
func (w *Watch) NoteTest(name catalog.ServiceName, hasSucceeded bool) {
	if s := w.services[name]; s != nil {
		s.isTested = true
		s.isAnswered = s.isAnswered || hasSucceeded
	}
}

// NoteUnmoved says that the drill cannot move a service, or the calls to its kept name. kept may be nil.
func (w *Watch) NoteUnmoved(name catalog.ServiceName, stays bool, kept *Limit) {
	if s := w.services[name]; s != nil {
		s.stays = s.stays || stays
		s.kept = cmp.Or(kept, s.kept)
	}
}

// Note takes a look from before the return.
func (w *Watch) Note(look *Look, services []*catalog.Service) {
	for _, region := range look.Conditions.Regions() {
		if look.HasClientsOf(region) {
			w.heard[region] = look.At
		}
	}
	lacksPods := w.noteNodes(look)
	if unexported := look.Unexported(w.scope); len(unexported) > 0 {
		w.unexported = unexported
	}
	for _, current := range services {
		s := w.services[current.Name]
		if s == nil {
			continue
		}
		s.last = look.Of(current, w.scope)
		isFirst := s.callers == nil
		if isFirst {
			s.first = s.last
			s.callers = map[callerKey]*caller{}
			s.servers = map[string]*server{}
		}
		for key, c := range s.callers {
			if key.source != Pod || !lacksPods {
				c.open = 0
			}
			c.takers = 0
		}
		w.noteServers(s, look.At, isFirst)
		w.noteMachines(s, look, isFirst)
		if s.has(Machine) {
			w.noteTakers(s, look, look.takersOf(current, w.scope))
		}
		w.noteClients(s, look, isFirst)
		w.notePods(s, look, isFirst)
		s.query.note(&s.first, &s.last, w.Times, look.At)
	}
}

// noteServers notes for which time the machines have seen all calls.
func (w *Watch) noteServers(s *service, now time.Time, isFirst bool) {
	for _, in := range s.last.Inside {
		known := s.servers[in.Name]
		wasWatched := isFirst || known != nil && !known.until.IsZero() // otherwise it has started since
		if known == nil {
			known = &server{}
			s.servers[in.Name] = known
		}
		if known.flaw = in.Flaw(); known.flaw != nil {
			continue
		}
		looked := now.Add(-in.Report.Age.AsDuration())
		began := looked.Add(-in.Report.Watched.AsDuration())
		hasRestarted := wasWatched && began.After(wait.Latest(w.Begun, known.until))
		known.hasGap = known.hasGap || hasRestarted || w.hasLost(in.Report, looked)
		known.until = looked
	}
	until := now
	for _, known := range s.servers {
		if known.flaw != nil || known.hasGap {
			return
		}
		until = wait.Earliest(until, known.until)
	}
	for _, out := range s.last.Outside {
		looked := now.Add(-out.Report.GetAge().AsDuration())
		if out.Flaw() != nil || w.hasLost(out.Report, looked) {
			return
		}
		until = wait.Earliest(until, looked)
	}
	s.seenUntil = until
}

// hasLost reports whether the kernel has dropped connections of an endpoint during the drill, before its machine could read them.
func (w *Watch) hasLost(e *arrivalspb.Endpoint, looked time.Time) bool {
	return e.SinceLoss != nil && looked.Add(-e.SinceLoss.AsDuration()).After(w.Begun)
}

// caller returns the record of a caller. Beyond the limit, that is one which is not kept.
func (s *service) caller(key callerKey) *caller {
	c := s.callers[key]
	if c == nil {
		c = &caller{after: -1}
		s.hasTooMany = s.hasTooMany || len(s.callers) >= maxFollowed
		if !s.hasTooMany {
			s.callers[key] = c
		}
	}
	return c
}

// noteMachines takes the callers that the servers' machines have seen.
func (w *Watch) noteMachines(s *service, look *Look, isFirst bool) {
	type sum struct {
		bytes, connections float64
		pause              time.Duration
		// until is when the machine with the oldest report looked.
		until time.Time
	}
	sums := map[*caller]sum{}
	note := func(call arrivals.Call) (c *caller, at time.Time) {
		c = s.caller(callerKey{source: Machine, name: call.Address})
		if look.IsRelayed(call) {
			c.isRelayed = true
			c.pod = cmp.Or(call.Service, c.pod)
		}
		if residents := look.Behind(call); len(residents) > 0 {
			c.workloads = lists.Map(residents, func(r arrivals.Resident) string { return r.Service.String() })
			c.mayLeave = mayLeave(residents, w.scope)
		}
		total := sums[c]
		total.bytes += call.BytesPerSecond
		total.until = wait.Earliest(total.until, look.At.Add(-call.To.Age.AsDuration()))
		if call.Idle.AsDuration() < call.Patience() {
			total.pause = max(total.pause, call.Pause.AsDuration())
			total.connections += call.ConnectionsPerSecond
		}
		sums[c] = total
		return c, look.At.Add(-call.Ago())
	}
	for _, call := range slices.Backward(Calls(s.last.Inside)) { // the latest call decides how the caller stays
		c, at := note(call)
		c.isMember = true
		c.open += float64(call.Open)
		if !at.Before(c.inside.Add(-time.Second)) { // the same call seems a little earlier or later in each look
			c.inside = at
			c.quietFrom = at
			c.patience = call.Patience()
			c.stay = call.Stay(look.At.Add(-call.To.Age.AsDuration()).Sub(w.Shifted))
		}
	}
	for _, call := range Calls(s.last.Outside) {
		c, at := note(call)
		c.outside = wait.Latest(c.outside, at)
		c.arrived = c.arrived || at.After(w.Shifted)
	}
	for c, total := range sums {
		if !isFirst {
			if total.until.Sub(wait.Latest(c.inside, w.Shifted)) >= ratesFollow {
				c.after = max(c.after, total.bytes)
			}
			continue
		}
		pause := total.pause
		if pause == 0 && total.connections >= 1 { // its calls follow each other too closely to have pauses
			pause = time.Second
		}
		if pause > 0 {
			c.overdue = max(minOverdue, 3*pause)
		}
		if pause > 0 && pause <= steadyPause {
			c.before = total.bytes
		}
	}
}

// noteTakers counts for each caller how many of the servers that take over have seen it.
func (w *Watch) noteTakers(s *service, look *Look, takers []string) {
	s.takers = len(takers)
	isOther := func(out Server) bool { return !slices.Contains(takers, out.Name) }
	for _, call := range Calls(slices.DeleteFunc(slices.Clone(s.last.Outside), isOther)) {
		if look.At.Add(-call.Ago()).After(w.Shifted) {
			s.caller(callerKey{source: Machine, name: call.Address}).takers++
		}
	}
}

// noteClients takes the calls that clients have reported themselves.
func (w *Watch) noteClients(s *service, look *Look, isFirst bool) {
	since := look.At.Add(-look.ClientWindow - reportDelay)
	rates := map[*caller]float64{}
	hasZones := map[string]bool{}
	for _, row := range s.last.Clients {
		hasZones[row.Caller] = hasZones[row.Caller] || row.Zone != ""
	}
	for _, row := range s.last.Clients {
		c := s.caller(callerKey{Client, row.Caller, row.ClientRegion})
		if c.workloads == nil {
			for _, name := range w.workloads(row.Caller) {
				c.workloads = append(c.workloads, name.String())
				c.mayLeave = c.mayLeave || w.leaving[name] && row.ClientRegion == w.scope.Region
			}
		}
		isInside := w.scope.Contains(row.Region, row.Cluster, row.Zone)
		// Short TCP connections are reported without their zone, so that of the scope may be meant.
		mayBeInside := row.Zone == "" && w.scope.Contains(row.Region, row.Cluster, w.scope.Zone)
		c.isMember = c.isMember || isInside || mayBeInside && !hasZones[row.Caller]
		if row.IsSteady {
			rates[c] += row.Requests
		}
		switch {
		case isInside && row.Requests+row.Open > 0:
			c.open += row.Open
			if row.Requests > 0 {
				c.inside = since
				c.quietFrom = look.At
				c.patience = reportDelay
			}
		case !isInside && row.Requests+row.Open+row.Outcomes > 0:
			c.outside = look.At
			if row.HasSucceeded && !look.At.Add(-look.ClientWindow).Before(w.Shifted) {
				c.arrived = true
				c.isBusy = c.isBusy || row.Outcomes >= busyRate
			}
		}
	}
	for c, rate := range rates {
		if isFirst && rate > 0 {
			c.overdue = max(minOverdue, time.Duration(overdueCalls/rate*float64(time.Second)))
		}
	}
}
