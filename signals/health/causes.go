package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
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

// Circumstances are what [FindCauses] needs besides the problems. The zero value suffices for those of a Kubernetes cluster.
type Circumstances struct {
	// Replicas are those of the region that were checked, this one first.
	Replicas   []string
	Conditions *catalog.Conditions
	Services   []*catalog.Service
	// Clusters has the region of each cluster.
	Clusters map[string]string
	Traffic  map[Destination]Traffic
	// Calls is called only if several services have problems.
	Calls func() Calls
}

// WithoutHidden removes those problems of one replica that are hidden by another one; see [problem.HiddenBy].
func WithoutHidden(problems []*pb.Problem, c Circumstances) []*pb.Problem {
	f := newFinder(problems, c)
	return slices.DeleteFunc(problems, func(p *pb.Problem) bool {
		return slices.ContainsFunc(problem.Lookup(p.GetCode()).HiddenBy, func(cause problem.Cause) bool { return f.find(p, cause) != nil })
	})
}

// FindCauses sets the CausedBy of the problems, and returns them in the order of [CausesFirst].
//
// Each problem gets at most one direct cause, among those that it declares with [problem.Follows]. CausedBy names the end of that chain.
func FindCauses(problems []*pb.Problem, c Circumstances) []*pb.Problem {
	slices.SortStableFunc(problems, CompareProblems)
	f := newFinder(problems, c)
	causes := map[*pb.Problem]*pb.Problem{}
	rootOf := func(p *pb.Problem) *pb.Problem {
		for causes[p] != nil {
			p = causes[p]
		}
		return p
	}
	for link := range problem.Links {
		for _, p := range problems {
			for _, declared := range problem.Lookup(p.GetCode()).Follows {
				if declared.Link != link || causes[p] != nil {
					continue
				}
				if cause := f.find(p, declared); cause != nil && rootOf(cause) != p { // services can call each other
					causes[p] = cause
				}
			}
		}
	}
	hasEffects := map[*pb.Problem]bool{}
	for p := range causes {
		if root := rootOf(p); Label(root) != Label(p) {
			p.CausedBy = Label(root)
			hasEffects[root] = true
		}
	}
	return CausesFirst(slices.DeleteFunc(problems, func(p *pb.Problem) bool {
		return problem.Lookup(p.GetCode()).Impact == problem.Misleads && p.GetSeverity() == feature.Info && !hasEffects[p]
	}))
}

// finder looks for causes in a list of problems, whose order its indexes keep.
type finder struct {
	Circumstances
	byCode map[string][]*pb.Problem
	// about has the warnings and errors of each destination.
	about map[Destination][]*pb.Problem
}

func newFinder(problems []*pb.Problem, c Circumstances) *finder {
	f := &finder{Circumstances: c, byCode: map[string][]*pb.Problem{}, about: map[Destination][]*pb.Problem{}}
	f.Calls = sync.OnceValue(c.Calls)
	for _, p := range problems {
		if isSummary(p) {
			continue
		}
		f.byCode[p.GetCode()] = append(f.byCode[p.GetCode()], p)
		for _, to := range destinationsOf(p) {
			if p.GetSeverity() != feature.Info {
				f.about[to] = append(f.about[to], p)
			}
		}
	}
	return f
}

// find returns a problem that the cause selects and that has its link to p, or nil.
func (f *finder) find(p *pb.Problem, cause problem.Cause) *pb.Problem {
	switch cause.Link {
	case problem.SameService, problem.ServesCalls:
		return f.serverBehind(p, cause)
	case problem.Callee:
		return f.calleeBehind(p)
	}
	candidates := lists.FlatMap(cause.Codes, func(code string) []*pb.Problem { return f.byCode[code] })
	if cause.Sudden && p.GetSince() != nil {
		latest := p.GetSince().AsTime().Add(suddenWithin)
		candidates = slices.DeleteFunc(candidates, func(c *pb.Problem) bool { return c.GetSince().AsTime().After(latest) })
	}
	if cause.Link == problem.Witness {
		return f.replicaBehind(p, candidates)
	}
	return lists.First(candidates, func(c *pb.Problem) bool { return f.isLinked(p, cause.Link, c) })
}

// suddenWithin is how much later than its effect a sudden cause may be noticed.
const suddenWithin = 10 * time.Second
