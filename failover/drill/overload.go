package drill

import (
	"fmt"
	"math"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// The codes of the findings about capacity.
const (
	overload = "overload" // a service would get more requests than its declared capacity
	// FewEndpoints means that a service without a capacity would move to far fewer endpoints.
	FewEndpoints = "few-endpoints"
)

// A plan warns if a region takes over the traffic of more than fewEndpointsFactor times as many endpoints as it has.
const fewEndpointsFactor = 2

// overloads blocks the start of a drill that would exceed a declared capacity. It does not check a running drill. Workloads report
// the demand themselves, so any of them could abort the drill by exaggerating it.
func (ev *evaluator) overloads() []Finding {
	if ev.drill.Kind == catalog.DrillFault || ev.drill.State == catalog.DrillRunning {
		return nil
	}
	during := ev.during
	if ev.insideIsolation != nil {
		during = ev.insideIsolation
	}
	var out []Finding
	for _, s := range ev.world.Services {
		if !ev.concerns(s) {
			continue
		}
		overloaded := whatif.Overloads(s, during)
		if len(overloaded) == 0 || slices.Equal(overloaded, whatif.Overloads(s, ev.before)) { // no overload, or the same without the drill
			continue
		}
		out = append(out, Finding{Code: overload, Severity: Blocks, Subject: "service " + s.Name.String(), Count: 1,
			Found: whatif.DescribeOverload(overloaded),
			Do:    "add endpoints first; to see how many each cluster needs, run: federator what-if --service " + s.Name.String()})
	}
	return limitFindings(out)
}

// crowding returns a warning if a service's traffic would move to far fewer endpoints, or "". loads are those of the service.
// It is the fallback for services that overloads cannot judge, and takes the sum of the endpoints' weights as their capacity.
func (ev *evaluator) crowding(s *catalog.Service, loads []Load) string {
	if ev.drill.Kind != catalog.DrillEvacuate || len(loads) == 0 || whatif.HasDemand(s, ev.before) {
		return ""
	}
	type size struct{ count, weight float64 } // of the available endpoints
	var inside size                           // in the drill's scope
	outside := map[string]size{}              // by region
	backends := locality.AllBackends(s)
	for i := range backends {
		b := &backends[i]
		for k := 0; b.Set != nil && k < len(b.Set.Endpoints); k++ {
			e := &b.Set.Endpoints[k]
			switch weight := float64(max(1, e.Weight)); {
			case !b.HealthOf(k).Available():
			case ev.drill.Scope.Contains(b.Region, b.Set.Cluster, e.Zone):
				inside = size{inside.count + 1, inside.weight + weight}
			default:
				outside[b.Region] = size{outside[b.Region].count + 1, outside[b.Region].weight + weight}
			}
		}
	}
	moved := float64((&Group{Load: loads}).moved()) // in parts per million, like l.Before and l.After
	worst, text := 0.0, ""
	for _, l := range loads {
		receiver := outside[l.Place]
		if l.Drilled || l.After <= l.Before || receiver.count == 0 || moved == 0 {
			continue
		}
		share := float64(l.After-l.Before) / moved // the part of the moved traffic that this region receives
		if factor := share * inside.weight / receiver.weight; factor > fewEndpointsFactor && factor > worst {
			worst = factor
			text = fmt.Sprintf("the traffic of %s would move onto %.0f in %s; without a capacity and a demand, it is unknown whether that is enough",
				brief.Count(int(max(1, math.Round(share*inside.count))), "endpoint"), receiver.count, l.Place)
		}
	}
	return text
}

// crowded warns of the services whose traffic would move to far fewer endpoints.
func (ev *evaluator) crowded() []Finding {
	do := map[string]string{FewEndpoints: "add endpoints there, or declare a capacity in the service's ResolutionPolicy, which the plan then checks"}
	return limitFindings(ev.gather(Warns, do, func(v *effect) (string, string) {
		if v.crowdingWarning == "" {
			return "", ""
		}
		return FewEndpoints, v.crowdingWarning
	}))
}
