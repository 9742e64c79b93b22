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
func HurtsUsers(p *pb.Problem) bool { return hurts(p.GetSeverity(), p.GetCode()) }

func hurts(severity, code string) bool {
	return severity == feature.Error && problem.Has(code, problem.HurtsAsError) ||
		severity != feature.Info && problem.Has(code, problem.HurtsAsWarning)
}

// Rank is lower for a problem that needs attention sooner. Those that hurt users come first, and then the severity decides.
// A replica that keeps being paused comes even before those, because nothing else that it finds is certain.
func Rank(severity, code string) int {
	if code == pausedCode && severity == feature.Warning {
		return -1
	}
	severities := []string{feature.Error, feature.Warning, feature.Info}
	rank := slices.Index(severities, severity)
	if !hurts(severity, code) {
		rank += len(severities)
	}
	return rank
}

// CompareProblems is the order in which every view lists problems.
func CompareProblems(a, b *pb.Problem) int {
	byRank := cmp.Compare(Rank(a.GetSeverity(), a.GetCode()), Rank(b.GetSeverity(), b.GetCode()))
	return cmp.Or(byRank, strings.Compare(a.GetCode(), b.GetCode()))
}
