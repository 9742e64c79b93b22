package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

// This file decides whether two problems have a [problem.Link].

func (f *finder) isLinked(p *pb.Problem, link problem.Link, cause *pb.Problem) bool {
	isThere := func(region string) bool {
		if cause.GetCode() == feature.CodeIsolated.Code { // its scope is the own region, and it has lost all others
			return region != "" && region != f.Conditions.Region
		}
		return slices.Contains(cause.GetRegions(), region)
	}
	switch link {
	case problem.SameSubject:
		return p.GetSubject() == cause.GetSubject()
	case problem.SamePlace:
		hasCluster := slices.ContainsFunc(p.GetClusters(), func(cluster string) bool { return isThere(f.Clusters[cluster]) })
		return hasCluster || slices.ContainsFunc(p.GetRegions(), isThere)
	case problem.Proxy:
		return f.timesOutAt(p, cause)
	}
	return slices.ContainsFunc(destinationsOf(p), func(to Destination) bool { return f.suffersFromLoss(to, link, isThere) })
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

// replicaBehind takes problems of replicas. It returns one whose replica or remote region p is about, or else that of a witness
// of p, if all witnesses have one.
func (f *finder) replicaBehind(p *pb.Problem, candidates []*pb.Problem) (cause *pb.Problem) {
	for _, c := range candidates {
		isOfRemoteRegion := strings.HasPrefix(p.GetSubject(), "region ") && !slices.Contains(p.GetRegions(), f.Conditions.Region)
		if c.GetSubject() == p.GetSubject() || isOfRemoteRegion && slices.Equal(c.GetRegions(), p.GetRegions()) {
			return c
		}
	}
	witnesses := p.GetReplicas()
	if p.GetCode() == "replica-unchecked" { // the replica that merges the reports finds it
		witnesses = f.Replicas[:1]
	} else if len(witnesses) == 0 {
		witnesses = f.Replicas
	}
	for _, name := range witnesses {
		found, exists := lists.Find(candidates, func(c *pb.Problem) bool { return c.GetSubject() == "replica "+name })
		if !exists {
			return nil
		}
		cause = cmp.Or(cause, found)
	}
	return cause
}

// suffersFromLoss reports whether the loss of some regions explains a problem of a service.
func (f *finder) suffersFromLoss(to Destination, link problem.Link, isLost func(region string) bool) bool {
	byName := func(s *catalog.Service, name catalog.ServiceName) int { return s.Name.Compare(name) }
	i, found := slices.BinarySearchFunc(f.Services, to.Name, byName)
	if !found || to.External {
		return false
	}
	var lost, others endpoints
	s := f.Services[i]
	for _, b := range s.Backends {
		if isLost(b.Region) {
			lost = lost.plus(endpointsOf(s, &b, f.Conditions))
		} else {
			others = others.plus(endpointsOf(s, &b, f.Conditions))
		}
	}
	if lost.serving == lost.total {
		return false
	}
	if link == problem.EndpointsThere {
		return others.failing == 0 // otherwise the service has a fault of its own too
	}
	leading := f.leadingFailure(to)
	hasNoPlace := leading.Cause == signals.NoEndpoint || leading.Cause == ""
	return others.total == 0 || isLost(leading.Region) || hasNoPlace && others.failing == 0
}

// leadingFailure returns the most frequent kind of recent failure of the calls to a destination, or the zero value.
func (f *finder) leadingFailure(to Destination) Outcome {
	failed := f.Traffic[to].recent().where(func(o Outcome) bool { return o.Cause.IsError() })
	if len(failed) == 0 {
		return Outcome{}
	}
	return common(mostFrequent(failed, func(o Outcome) Outcome { return Outcome{Cause: o.Cause, Region: o.Region} }))
}

// serverBehind returns the most urgent problem of the same service that the cause selects.
func (f *finder) serverBehind(p *pb.Problem, cause problem.Cause) *pb.Problem {
	to := destinationsOf(p)
	if len(to) != 1 || cause.Link == problem.ServesCalls && slices.Contains(madeByPolicies, f.leadingFailure(to[0]).Cause) {
		return nil
	}
	return lists.First(f.about[to[0]], func(other *pb.Problem) bool {
		// While other clusters serve, the loss of one is less than an error, and does not make calls fail.
		isAtWorst := other.GetSeverity() == problem.Lookup(other.GetCode()).Severities.Worst()
		return slices.Contains(cause.Codes, other.GetCode()) && isAtWorst
	})
}

// timesOutAt reports whether the calls of a problem time out, and an Envoy is the server's, or that of the only caller that fails.
func (f *finder) timesOutAt(p, envoy *pb.Problem) bool {
	to := destinationsOf(p)
	if len(to) != 1 {
		return false
	}
	leading := f.leadingFailure(to[0])
	isOnPath := slices.Contains(destinationsOf(envoy), to[0]) || slices.Contains(envoy.GetObjects(), "workload/"+leading.Caller)
	return isOnPath && slices.Contains(tooSlow, leading.Cause)
}

// madeByPolicies are the failures that no server causes, and passedOn those that a server shows when its own calls fail.
var (
	madeByPolicies = []signals.Cause{
		signals.InjectedFault, signals.FixedResponse, signals.MissingBackend, signals.AuthUnavailable,
		signals.ProcessorFailed, signals.ProcessorTimeout,
	}
	passedOn = []signals.Cause{"", signals.ServerError, signals.GRPCError, signals.Timeout, signals.NoAnswer, signals.CircuitBreaker}
	// tooSlow are the failures that an Envoy without enough CPU causes.
	tooSlow = []signals.Cause{signals.ConnectTimeout, signals.Timeout, signals.NoAnswer, signals.DeadlineExceeded}
	// ofCountedCalls are the problems whose counts show whether a certain caller is affected.
	ofCountedCalls = []*problem.Kind{codeRequestsFailing, codeConnectionsFailing, codeCallsDenied, codeCallsRateLimited}
)

// calleeBehind blames a service that the problem's service calls, if enough of those calls fail.
func (f *finder) calleeBehind(p *pb.Problem) (cause *pb.Problem) {
	to := destinationsOf(p)
	if len(to) != 1 || to[0].External || len(f.about) < 2 {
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
		isCounted := slices.Contains(ofCountedCalls, problem.Lookup(found.GetCode()))
		isDown := slices.ContainsFunc(f.about[callee], func(o *pb.Problem) bool {
			return o.GetSeverity() == feature.Error && slices.Contains(problem.FailingServers.Codes, o.GetCode())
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
