package health

import (
	"cmp"

	"github.com/federator/federator/internal/api/pb"
)

// Label returns the text by which [pb.Problem.CausedBy] refers to a problem.
func Label(p *pb.Problem) string { return p.GetSubject() + " (" + p.GetCode() + ")" }

// Group is a problem with those that it has probably caused.
type Group struct {
	Cause   *pb.Problem
	Effects []*pb.Problem
}

// ByCause groups problems. Each group takes the place of its first member, so a cause is as urgent as its worst effect.
// A problem whose cause is not in the list has a group of its own.
func ByCause(problems []*pb.Problem) []Group {
	causes := map[string]*pb.Problem{}
	for _, p := range problems {
		if p.GetCausedBy() == "" && causes[Label(p)] == nil {
			causes[Label(p)] = p
		}
	}
	var groups []Group
	places := map[*pb.Problem]int{}
	for _, p := range problems {
		cause := causes[p.GetCausedBy()]
		cause = cmp.Or(cause, p)
		at, placed := places[cause]
		if !placed {
			at = len(groups)
			places[cause] = at
			groups = append(groups, Group{Cause: cause})
		}
		if p != cause {
			groups[at].Effects = append(groups[at].Effects, p)
		}
	}
	return groups
}

// CausesFirst returns the problems in the order of [ByCause], each cause directly before its effects.
func CausesFirst(problems []*pb.Problem) (ordered []*pb.Problem) {
	for _, g := range ByCause(problems) {
		ordered = append(append(ordered, g.Cause), g.Effects...)
	}
	return ordered
}
