package feature

import (
	"cmp"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/problem/plainerror"
)

// The severities of problems, worst first.
const (
	Error   = "error"
	Warning = "warning"
	Info    = "info"
)

// MaxListed is how many names a problem lists.
const MaxListed = 5

// Both a replica and "federator join" find these problems.
var (
	CodeIsolated = problem.Regions.Declare("isolated", problem.Error|problem.Warning, "No other region is reachable",
		problem.See("../operate/recover.md#this-region-is-isolated"), problem.Follows(problem.PausedReplica))
	CodeRegionRemoved = problem.Regions.Declare("region-removed", problem.Error, "Region was removed",
		problem.See("../operate/recover.md#a-removed-region-comes-back"))
)

// Problem is one finding of check; see [pb.Problem]. The severity, code and subject identify it across replicas.
type Problem struct {
	// Code needs a case in the tests of package diagnose, if replicas report it.
	Code *problem.Kind
	// Severity is by default the worst of the code. Subject is by default the only service, region or cluster in Affects.
	Severity, Subject string
	// Action says what to do, with harmless causes before advice that loses data.
	Expected, Found, Action string
	Since                   time.Time
	Affects                 Scope
}

// Problems collects those of a Kubernetes cluster, whose subject is always the cluster.
type Problems []Problem

// Note adds a problem.
func (all *Problems) Note(severity string, code *problem.Kind, expected, found, action string) {
	*all = append(*all, Problem{Severity: severity, Code: code, Expected: expected, Found: found, Action: action})
}

// SameAs reports whether two problems say the same.
func (p Problem) SameAs(o Problem) bool {
	return p.Severity == o.Severity && p.Code == o.Code && p.subject() == o.subject() && p.Found == o.Found && p.Action == o.Action
}

func (p Problem) subject() string {
	switch in := p.Affects; {
	case p.Subject != "":
	case len(in.Services) == 1:
		return "service " + in.Services[0].String()
	case len(in.Regions) == 1:
		return "region " + in.Regions[0]
	case len(in.Clusters) == 1:
		return "cluster " + in.Clusters[0]
	}
	return p.Subject
}

// Proto converts a problem, and fills in its defaults.
func (p Problem) Proto() *pb.Problem {
	return &pb.Problem{
		Severity: cmp.Or(p.Severity, p.Code.Severities.Worst()),
		Code:     p.Code.Code,
		Check:    string(p.Code.Topic),
		Subject:  p.subject(),
		Expected: p.Expected,
		Found:    plainerror.Rewrite(p.Found),
		Action:   p.Action,
		Since:    Timestamp(p.Since),
		Services: lists.Strings(p.Affects.Services),
		Regions:  p.Affects.Regions,
		Clusters: p.Affects.Clusters,
		Objects:  p.Affects.Objects,
	}
}

// Visible converts the problems that their declarations show at this time.
func Visible(problems []Problem, now time.Time) (out []*pb.Problem) {
	for _, p := range problems {
		hasLasted := func(d time.Duration) bool { return d > 0 && now.Sub(p.Since) >= d }
		if p.Code.ShowsAfter > 0 && !hasLasted(p.Code.ShowsAfter) || hasLasted(p.Code.EndsAfter) {
			continue
		}
		if hasLasted(p.Code.InformsAfter) {
			p.Severity = Info
		}
		out = append(out, p.Proto())
	}
	return out
}
