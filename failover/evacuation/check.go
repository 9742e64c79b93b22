package evacuation

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeEvacuationIgnored = problem.Failover.Declare("evacuation-ignored", problem.Warning, "Services ignore an evacuation")
	codeEvacuationEnding  = problem.Failover.Declare("evacuation-ending", problem.Warning, "Evacuation ends soon")
)

// Snapshot has the evacuations of one moment.
type Snapshot struct{ Scoped []*catalog.ActiveEvacuation }

// WriteStatus implements [feature.StatusWriter].
func (s *Snapshot) WriteStatus(facts *feature.Facts, out *pb.StatusResponse) {
	out.Evacuations, out.ScopedEvacuations = describeAll(facts, s.Scoped)
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) (problems []feature.Problem) {
	for _, e := range s.Scoped {
		problems = append(problems, examine(facts, describe(facts, e), time.Duration(e.Shape.Return))...)
	}
	return problems
}

// endingWithin is the longest warning before an evacuation ends, and the length of the shortest one that gets a warning.
const endingWithin = 10 * time.Minute

// isEnding takes the time until the return, from the start and from now.
func isEnding(held, left time.Duration) bool {
	return held >= endingWithin && left > 0 && left <= min(endingWithin, held/10)
}

// examine returns the problems of an evacuation whose return takes the given time.
func examine(facts *feature.Facts, e *pb.EvacuationInfo, returning time.Duration) []feature.Problem {
	held, left := e.GetDuration().AsDuration()-returning, e.GetRemaining().AsDuration()-returning
	scope := ScopeOf(e)
	subject, affects := "region "+scope.String(), feature.OfRegion(scope.Region)
	switch {
	case scope.Service != (catalog.ServiceName{}):
		affects = feature.OfService(scope.Service)
	case scope.Cluster != "":
		affects = feature.OfCluster(scope.Cluster)
	}
	if object := e.GetScope().GetKubernetesObject(); object != "" {
		subject += ", Evacuation " + object
	}
	var problems []feature.Problem
	if e.GetIgnored() != "" {
		ignored := feature.Problem{
			Code:     codeEvacuationIgnored,
			Expected: "the evacuation applies to all services",
			Found:    "the evacuation is ignored " + e.GetIgnored(),
			Action: "make sure that these services have healthy endpoints elsewhere; " +
				"to override the safety rules of a policy, repeat the evacuation with --force",
		}
		if missingScope(facts, scope) != "" {
			ignored.Action = "correct its scope, or end it; see the regions and clusters with: federator status"
		}
		problems = append(problems, ignored)
	}
	if isEnding(held, left) && !e.GetMovesNothing() {
		ending := feature.Problem{
			Code:     codeEvacuationEnding,
			Expected: "the work there is finished before the traffic returns",
			Found:    "the traffic begins to return in " + brief.About(left).String(),
			Action:   "if the work goes on, repeat the command with a longer time: federator evacuate " + Arguments(scope) + " --for 1h",
		}
		if e.GetScope().GetKubernetesObject() != "" {
			ending.Action = "if the work goes on, create another Evacuation"
		}
		problems = append(problems, ending)
	}
	for i := range problems {
		problems[i].Subject, problems[i].Affects = subject, affects
	}
	return problems
}

// Arguments returns the arguments of "federator evacuate" that select a scope.
func Arguments(s catalog.Scope) string {
	text := catalog.Locality{Region: s.Region, Zone: s.Zone}.String()
	if s.Cluster != "" {
		text += " --cluster " + s.Cluster
	}
	if s.Service != (catalog.ServiceName{}) {
		text += " --service " + s.Service.String()
	}
	return text
}
