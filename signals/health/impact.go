package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

// HurtsUsers reports whether a problem makes calls fail or slow now. The others are risks, or faults of the control plane.
func HurtsUsers(p *pb.Problem) bool {
	switch problem.Lookup(p.GetCode()).Impact {
	case problem.HurtsAsError:
		return p.GetSeverity() == feature.Error
	case problem.HurtsAsWarning:
		return p.GetSeverity() != feature.Info
	}
	return false
}

// rankOf is lower for a problem that needs attention sooner. Those that hurt users come first, and then the severity decides.
// A warning that makes all other findings uncertain comes even before those.
func rankOf(p *pb.Problem) int {
	if p.GetSeverity() == feature.Warning && problem.Lookup(p.GetCode()).Impact == problem.Misleads {
		return -1
	}
	severities := []string{feature.Error, feature.Warning, feature.Info}
	rank := slices.Index(severities, p.GetSeverity())
	if !HurtsUsers(p) {
		rank += len(severities)
	}
	return rank
}

// CompareProblems is the order in which every view lists problems.
func CompareProblems(a, b *pb.Problem) int {
	return cmp.Or(cmp.Compare(rankOf(a), rankOf(b)), strings.Compare(a.GetCode(), b.GetCode()), strings.Compare(a.GetSubject(), b.GetSubject()))
}
