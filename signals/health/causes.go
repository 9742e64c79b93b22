package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

// Investigator is a [feature.Snapshot] that can learn more about failing traffic from other replicas.
type Investigator interface {
	// Investigate returns the snapshot that replaces it.
	Investigate(context.Context, map[Destination]Traffic) feature.Snapshot
}

// CallSource is a [feature.Snapshot] that can ask all regions which services call which.
type CallSource interface {
	Calls(context.Context) Calls
}

// Calls are the recent calls between services. The zero value has none.
type Calls struct {
	Callees map[catalog.ServiceName][]Destination
	// ServicesOf returns the services that a caller, which is NAMESPACE/ACCOUNT, serves.
	ServicesOf func(caller string) []catalog.ServiceName
}

// Circumstances are what [Examination.FindCauses] needs besides the examination.
type Circumstances struct {
	// Replicas are those of the region that were checked, this one first.
	Replicas   []string
	Conditions *catalog.Conditions
	Services   []*catalog.Service
	// Calls is called only if several services have problems.
	Calls func() Calls
}

const pausedCode = "replica-paused"

// FindCauses sets the CausedBy of the problems, and moves each cause before its effects. Call it before the examination is shared.
//
// Each problem gets at most one direct cause, from the first rule that has one: a paused or dead replica, a lost region, the service's own
// servers, a service that it calls, and then an overloaded Envoy. CausedBy names the end of that chain.
func (e *Examination) FindCauses(c Circumstances) {
	f := finder{Examination: e, Circumstances: c, causes: map[problemID]*pb.Problem{}, about: map[Destination][]*pb.Problem{}}
	f.Calls = sync.OnceValue(c.Calls)
	// The listed problems know which replicas found them, and the others may have the cause.
	seen := map[problemID]bool{}
	all := slices.DeleteFunc(slices.Concat(e.Check.GetProblems(), e.Unabridged), func(p *pb.Problem) bool {
		repeated := seen[idOf(p)]
		seen[idOf(p)] = true
		return repeated || isSummary(p)
	})
	slices.SortStableFunc(all, CompareProblems)
	for _, p := range all {
		f.index(p)
	}
	rules := []func(*pb.Problem) *pb.Problem{
		f.pauseBehind, f.deadReplicaBehind, f.regionBehind, f.serverBehind, f.calleeBehind, f.overloadBehind,
	}
	for _, rule := range rules {
		for _, p := range all {
			if f.causes[idOf(p)] != nil {
				continue
			}
			if cause := rule(p); cause != nil && idOf(f.root(cause)) != idOf(p) { // services can call each other
				f.causes[idOf(p)] = cause
			}
		}
	}
	f.write()
}

func isSummary(p *pb.Problem) bool { return strings.HasSuffix(p.GetSubject(), MoreSuffix) }

type finder struct {
	*Examination
	Circumstances
	paused, deadReplicas, lostRegions, overloadedEnvoys []*pb.Problem
	// about has the warnings and errors of each destination, the most urgent first.
	about  map[Destination][]*pb.Problem
	causes map[problemID]*pb.Problem
}

func (f *finder) index(p *pb.Problem) {
	switch {
	case p.GetCode() == pausedCode:
		f.paused = append(f.paused, p)
	case p.GetCode() == "replica-dead":
		f.deadReplicas = append(f.deadReplicas, p)
	case p.GetCode() == envoyOverloadedCode:
		f.overloadedEnvoys = append(f.overloadedEnvoys, p)
	case problem.Has(p.GetCode(), problem.LostRegion):
		f.lostRegions = append(f.lostRegions, p)
	case p.GetSeverity() != feature.Info:
		for _, to := range destinationsOf(p) {
			f.about[to] = append(f.about[to], p)
		}
	}
}

// deadReplicaBehind explains why a replica could not be checked.
func (f *finder) deadReplicaBehind(p *pb.Problem) *pb.Problem {
	for _, dead := range f.deadReplicas {
		if p.GetCode() == "replica-unchecked" && p.GetSubject() == dead.GetSubject() {
			return dead
		}
	}
	return nil
}

func destinationsOf(p *pb.Problem) (all []Destination) {
	for _, written := range p.GetServices() {
		if name, err := catalog.ParseServiceName(written); err == nil {
			all = append(all, Destination{Name: name})
		}
	}
	for _, object := range p.GetObjects() {
		written, isExternal := strings.CutPrefix(object, "externalservice/")
		if name, err := catalog.ParseServiceName(written); isExternal && err == nil {
			all = append(all, Destination{Name: name, External: true})
		}
	}
	return all
}

func (f *finder) root(p *pb.Problem) *pb.Problem {
	for f.causes[idOf(p)] != nil {
		p = f.causes[idOf(p)]
	}
	return p
}

// write changes the examination.
func (f *finder) write() {
	listed := f.Check.GetProblems()
	roots := map[problemID]bool{}
	for _, p := range slices.Concat(listed, f.Unabridged) {
		root := f.root(p)
		if isSummary(p) {
			root = f.commonRoot(p)
		}
		if idOf(root) == idOf(p) {
			continue
		}
		p.CausedBy = Label(root)
		// Of many alike, the cause may be among those that are not listed.
		if !roots[idOf(root)] && !slices.ContainsFunc(listed, func(o *pb.Problem) bool { return idOf(o) == idOf(root) }) {
			listed = append(listed, root)
		}
		roots[idOf(root)] = true
	}
	listed = append(listed, f.hiddenBySummaries(listed)...)
	listed = f.recountSummaries(listed)
	isHarmlessPause := func(p *pb.Problem) bool {
		return p.GetCode() == pausedCode && p.GetSeverity() == feature.Info && !roots[idOf(p)]
	}
	f.Unabridged = slices.DeleteFunc(f.Unabridged, isHarmlessPause)
	f.Check.Problems = CausesFirst(slices.DeleteFunc(listed, isHarmlessPause))
}

// hiddenBySummaries returns the summarized problems that must be listed after all. The list was abridged before any cause was
// known, which hides two things during several outages at once:
//   - A summary of the effects of different causes is beneath none of them. So each cause gets up to [feature.MaxListed] effects.
//   - The effects of one outage can take all places of a code. So each listed effect makes room for one unrelated problem.
func (f *finder) hiddenBySummaries(listed []*pb.Problem) (hidden []*pb.Problem) {
	isListed := map[problemID]bool{}
	effectsOfCause := map[string]int{}
	causeHasSummary := map[string]bool{}
	roomForCode := map[string]int{}
	for _, p := range listed {
		isListed[idOf(p)] = true
		if cause := p.GetCausedBy(); cause != "" {
			effectsOfCause[cause]++
			causeHasSummary[cause] = causeHasSummary[cause] || isSummary(p)
			roomForCode[p.GetCode()]++
		}
	}
	for _, p := range f.Unabridged {
		switch cause := p.GetCausedBy(); {
		case isListed[idOf(p)]:
		case cause == "" && roomForCode[p.GetCode()] > 0:
			hidden = append(hidden, p)
			roomForCode[p.GetCode()]--
		case cause != "" && !causeHasSummary[cause] && effectsOfCause[cause] < feature.MaxListed:
			hidden = append(hidden, p)
			effectsOfCause[cause]++
		}
	}
	return hidden
}

// recountSummaries makes this replica's summaries count only the problems that are not listed by name, and drops those that have
// none left. The summaries of other replicas stay as they are, because their problems are not known here.
func (f *finder) recountSummaries(listed []*pb.Problem) (out []*pb.Problem) {
	isListed := map[problemID]bool{}
	for _, p := range listed {
		isListed[idOf(p)] = true
	}
	for _, p := range listed {
		if !isSummary(p) || len(p.GetReplicas()) > 0 && !slices.Contains(p.GetReplicas(), f.Replicas[0]) {
			out = append(out, p)
			continue
		}
		omitted := slices.DeleteFunc(slices.Clone(f.Unabridged), func(o *pb.Problem) bool {
			return o.GetCode() != p.GetCode() || o.GetSeverity() != p.GetSeverity() || isListed[idOf(o)]
		})
		if len(omitted) > 0 {
			p.Subject, p.Found = SummaryTexts(len(omitted), omitted[0].GetSubject())
			p.Expected, p.Action = omitted[0].GetExpected(), omitted[0].GetAction()
			out = append(out, p)
		}
	}
	return out
}

// SummaryTexts returns the texts of a line that stands for count omitted problems. first is the subject of the first of them.
func SummaryTexts(count int, first string) (subject, found string) {
	return fmt.Sprint(count, MoreSuffix), "the same problem in " + first + " and others"
}

// commonRoot returns the root of all problems that a summary stands for, or else the summary.
func (f *finder) commonRoot(summary *pb.Problem) *pb.Problem {
	var common *pb.Problem
	for _, to := range destinationsOf(summary) {
		i := slices.IndexFunc(f.about[to], func(p *pb.Problem) bool { return p.GetCode() == summary.GetCode() })
		if i < 0 || common != nil && common != f.root(f.about[to][i]) {
			return summary
		}
		common = f.root(f.about[to][i])
	}
	return cmp.Or(common, summary)
}

// pauseBehind blames a paused replica for a timeout that concerns it or its region, or that only paused replicas have seen.
func (f *finder) pauseBehind(p *pb.Problem) *pb.Problem {
	if len(f.paused) == 0 || !problem.Has(p.GetCode(), problem.Timeout) {
		return nil
	}
	// What began long before the pauses has another cause.
	pauses := slices.DeleteFunc(slices.Clone(f.paused), func(pause *pb.Problem) bool {
		return p.GetSince() != nil && p.GetSince().AsTime().Before(pause.GetSince().AsTime().Add(-10*time.Second))
	})
	for _, pause := range pauses {
		isOwnRegion := slices.Contains(pause.GetRegions(), f.Conditions.Region)
		isOfWholeRegion := strings.HasPrefix(p.GetSubject(), "region ") && (!isOwnRegion || problem.Has(p.GetCode(), problem.OfRaft))
		if pause.GetSubject() == p.GetSubject() || isOfWholeRegion && slices.Equal(pause.GetRegions(), p.GetRegions()) {
			return pause
		}
	}
	witnesses := p.GetReplicas()
	if p.GetCode() == "replica-unchecked" {
		witnesses = f.Replicas[:1]
	} else if len(witnesses) == 0 {
		witnesses = f.Replicas
	}
	var cause *pb.Problem
	for _, name := range witnesses {
		i := slices.IndexFunc(pauses, func(pause *pb.Problem) bool { return pause.GetSubject() == "replica "+name })
		if i < 0 {
			return nil
		}
		cause = cmp.Or(cause, pauses[i])
	}
	return cause
}

// regionBehind blames a lost region for the problems of its parts, and of the services that have endpoints there.
func (f *finder) regionBehind(p *pb.Problem) *pb.Problem {
	for _, loss := range f.lostRegions {
		isLost := func(region string) bool {
			if loss.GetCode() == "isolated" {
				return region != "" && region != f.Conditions.Region
			}
			return slices.Contains(loss.GetRegions(), region)
		}
		regions := slices.Clone(p.GetRegions())
		for _, cluster := range p.GetClusters() {
			regions = append(regions, f.Clusters[cluster])
		}
		if problem.Has(p.GetCode(), problem.OfPlace) && slices.ContainsFunc(regions, isLost) {
			return loss
		}
		if slices.ContainsFunc(destinationsOf(p), func(to Destination) bool { return f.suffersFrom(p, to, isLost) }) {
			return loss
		}
	}
	return nil
}

// suffersFrom reports whether the loss of some regions explains a problem of a service.
func (f *finder) suffersFrom(p *pb.Problem, to Destination, isLost func(region string) bool) bool {
	i, found := slices.BinarySearchFunc(f.Services, to.Name, func(s *catalog.Service, name catalog.ServiceName) int { return s.Name.Compare(name) })
	if !found || to.External {
		return false
	}
	var lost, others endpoints
	for _, b := range f.Services[i].Backends {
		if isLost(b.Region) {
			lost = lost.plus(endpointsOf(&b, f.Conditions))
		} else {
			others = others.plus(endpointsOf(&b, f.Conditions))
		}
	}
	if lost.serving == lost.total {
		return false
	}
	if problem.Has(p.GetCode(), problem.OfEndpoints) {
		return others.failing == 0 // otherwise the service has a fault of its own too
	}
	leading := f.leadingFailure(to)
	return problem.Has(p.GetCode(), problem.Symptom) &&
		(others.total == 0 || isLost(leading.Region) || leading.Cause == signals.NoEndpoint && others.failing == 0 ||
			leading.Cause == "" && others.failing == 0)
}

// leadingFailure returns the most frequent kind of recent failure of the calls to a destination, or the zero value.
func (f *finder) leadingFailure(to Destination) Outcome {
	failed := f.Traffic[to].recent().where(func(o Outcome) bool { return o.Cause.IsError() })
	if len(failed) == 0 {
		return Outcome{}
	}
	return common(mostFrequent(failed, func(o Outcome) Outcome { return Outcome{Cause: o.Cause, Region: o.Region} }))
}

// serverBehind blames the servers of a service for what its callers see. That an endpoint flaps explains most about it.
func (f *finder) serverBehind(p *pb.Problem) *pb.Problem {
	to := destinationsOf(p)
	if len(to) != 1 {
		return nil
	}
	isCause := func(string) bool { return false }
	switch code := p.GetCode(); {
	case problem.Has(code, problem.Symptom) && !slices.Contains(madeByPolicies, f.leadingFailure(to[0]).Cause):
		isCause = func(code string) bool { return problem.Has(code, problem.ServerFault) }
	case problem.Has(code, problem.ServerFault), code == "endpoint-unhealthy", code == "no-healthy-endpoint-in-region":
		isCause = func(code string) bool { return code == "endpoint-flapping" }
	}
	for _, other := range f.about[to[0]] {
		// While other clusters serve, the loss of one does not make calls fail.
		isCovered := other.GetSeverity() == feature.Warning && !strings.HasPrefix(other.GetCode(), "endpoint-")
		if other != p && isCause(other.GetCode()) && !isCovered {
			return other
		}
	}
	return nil
}

// madeByPolicies are the failures that no server causes, and passedOn those that a server shows when its own calls fail.
var (
	madeByPolicies = []signals.Cause{
		signals.InjectedFault, signals.FixedResponse, signals.MissingBackend, signals.AuthUnavailable,
		signals.ProcessorFailed, signals.ProcessorTimeout,
	}
	passedOn = []signals.Cause{"", signals.ServerError, signals.GRPCError, signals.Timeout, signals.NoAnswer, signals.CircuitBreaker}
)

// calleeBehind blames a service that the problem's service calls, if enough of those calls fail.
func (f *finder) calleeBehind(p *pb.Problem) (cause *pb.Problem) {
	to := destinationsOf(p)
	if len(to) != 1 || to[0].External || len(f.about) < 2 || !problem.Has(p.GetCode(), problem.Symptom) {
		return nil
	}
	own := f.leadingFailure(to[0])
	if !slices.Contains(passedOn, own.Cause) {
		return nil
	}
	var most uint64
	for _, callee := range f.Calls().Callees[to[0].Name] {
		i := slices.IndexFunc(f.about[callee], func(o *pb.Problem) bool {
			return HurtsUsers(o) && (o.GetCode() != "latency-high" || p.GetCode() == "latency-high")
		})
		if i < 0 {
			continue
		}
		found := f.about[callee][i]
		failed := f.failedCalls(to[0].Name, callee)
		// A request that fails for a callee's sake has had a failed call. Half allows for reports that arrive at different times.
		// Calls to a service without servers may fail before anything counts them, and those that hang have not ended.
		isCounted := problem.Has(found.GetCode(), problem.CountsCalls)
		isDown := slices.ContainsFunc(f.about[callee], func(o *pb.Problem) bool {
			return o.GetSeverity() == feature.Error && problem.Has(o.GetCode(), problem.ServerFault)
		})
		if isCounted && !isDown && (failed == 0 || 2*failed < own.Count) {
			continue
		}
		if cause == nil || failed > most {
			cause, most = found, failed
		}
	}
	return cause
}

// failedCalls counts the recent calls of a service that have failed or were refused. Those of other regions have no caller, and count.
func (f *finder) failedCalls(from catalog.ServiceName, to Destination) uint64 {
	return total(f.Traffic[to].recent().where(func(o Outcome) bool {
		return o.Caller == "" || slices.Contains(f.Calls().ServicesOf(o.Caller), from)
	}))
}
