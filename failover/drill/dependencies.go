package drill

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/callgraph"
)

// The codes of the findings that rest on the call graph.
const (
	dependency         = "dependency"          // a service calls one that would be lost with the scope
	externalDependency = "external-dependency" // an external service has been called only from the scope's region
)

// maxFindingsPerCode limits the findings of one code that each name a single service.
const maxFindingsPerCode = 20

// dependencies warns of the services that would break in a real outage because of what they call. Suppose that checkout calls
// ledger, which runs only in the scope. The drill skips ledger, so those calls keep working and the drill alone would not show it.
func (ev *evaluator) dependencies() []Finding {
	scope := ev.drill.Scope
	if ev.drill.Kind != catalog.DrillEvacuate || len(ev.world.Graph.Edges) == 0 {
		return nil
	}
	world := whatif.World{Services: ev.world.Services, Conditions: ev.before, Graph: ev.world.Graph}
	moves := func(name catalog.ServiceName) bool { // whether the drill shifts the service's traffic out of the scope
		s := world.Service(name)
		return s != nil && hasEndpointsIn(scope, s) && !whatif.OnlyIn(s, ev.before, scope)
	}
	var broken []Finding
	for _, b := range ev.world.brokenByCalls(ev.drill) {
		f := Finding{Code: dependency, Severity: Warns, Subject: "service " + b.Service.String(), Count: 1, Found: b.Reason(),
			Do: "run what it depends on outside the scope too; these calls work during the drill, but would fail in a real loss"}
		if moves(b.Service) {
			f.Found = "it would move, but " + f.Found
		}
		if world.Service(b.Service) == nil {
			f.Subject = "workload " + b.Service.String()
		}
		broken = append(broken, f)
	}
	return append(limitFindings(broken), limitFindings(ev.untriedExternals(moves))...)
}

// untriedExternals warns of the external services that a moved service has called only from the drilled region. They
// may accept calls only from there, or may run there.
func (ev *evaluator) untriedExternals(moves func(catalog.ServiceName) bool) (out []Finding) {
	scope := ev.drill.Scope
	if scope.Zone != "" || scope.Cluster != "" { // the warning applies only if a whole region is drilled
		return nil
	}
	directExternalCalls := slices.DeleteFunc(slices.Clone(ev.world.Graph.Edges), func(e callgraph.Edge) bool {
		return e.Kind != signals.External || e.Gateway != ""
	})
	calledElsewhere := map[catalog.ServiceName]bool{}
	for _, e := range directExternalCalls {
		calledElsewhere[e.To] = calledElsewhere[e.To] || e.Region != scope.Region
	}
	for _, e := range directExternalCalls {
		if !calledElsewhere[e.To] && moves(e.From) {
			out = append(out, Finding{Code: externalDependency, Severity: Warns, Subject: "service " + e.From.String(), Count: 1,
				Found: fmt.Sprintf("it would move, but it calls the external service %s, which only %s has called recently", e.To, scope.Region),
				Do:    "make sure that the external service accepts calls from the other regions, and does not run in " + scope.Region})
		}
	}
	return out
}

// limitFindings replaces the findings beyond [maxFindingsPerCode] with one that counts them.
func limitFindings(findings []Finding) []Finding {
	if len(findings) <= maxFindingsPerCode {
		return findings
	}
	rest := findings[maxFindingsPerCode]
	rest.Count = len(findings) - maxFindingsPerCode
	rest.Found = "the first is " + rest.String()
	rest.Subject = brief.Count(rest.Count, "more finding")
	return append(findings[:maxFindingsPerCode:maxFindingsPerCode], rest)
}

func (w *World) graphAssumptions() []string {
	if len(w.Graph.Edges) == 0 {
		return w.Graph.Unknown // notes on what the call graph lacks
	}
	text := fmt.Sprintf("a service depends on what xDS clients and machines have reported it to call in the last %s", brief.Span(callgraph.Window))
	return append([]string{text}, w.Graph.Unknown...)
}
