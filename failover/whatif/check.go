package whatif

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/demand"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var codeCannotSurviveLoss = problem.Failover.Declare("cannot-survive-loss", problem.Warning, "Service lacks capacity for a failover",
	problem.See("../failover/what-if.md"), problem.Follows(problem.LostEndpoints))

var codeDemandUnknown = problem.Failover.Declare("demand-unknown", problem.Warning, "Demand of a service is partly unknown",
	problem.See("../failover/capacity.md"))

// maxProblems is how many services get a problem of their own.
const maxProblems = 20

// Snapshot checks the services of the facts, and so needs no state.
type Snapshot struct{}

// Examine implements [feature.Snapshot].
func (Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	c := withoutDrills(facts.Conditions)
	if c.Isolated { // what it knows of the other regions is out of date
		return out
	}
	var unknown []feature.Problem
	for _, s := range c.WithPolicy(facts.Services, catalog.Policy.HasCapacity) {
		if p, exists := demandProblem(s, c); exists && len(unknown) < maxProblems {
			unknown = append(unknown, p)
		}
		found := weakness(s, c)
		if found == "" {
			continue
		}
		p := feature.Problem{
			Code:     codeCannotSurviveLoss,
			Expected: "a service that declares a capacity survives the loss of any one region or zone",
			Found:    found,
			Action:   "add endpoints elsewhere; to see how many each cluster needs, run: federator what-if --service " + s.Name.String(),
			Affects:  feature.OfService(s.Name),
		}
		if len(out) == maxProblems {
			p.Subject = "more services"
			p.Found = fmt.Sprintf("besides these %d, %s and perhaps others would not survive", maxProblems, s.Name)
			p.Action = "list them with: federator what-if"
			out = append(out, p)
			break
		}
		out = append(out, p)
	}
	out = append(out, unknown...)
	return out
}

// demandProblem reports the gaps in the demand of a service that an operator can close.
func demandProblem(s *catalog.Service, c *catalog.Conditions) (p feature.Problem, exists bool) {
	var found []string
	for _, gap := range append(demand.Gaps(s, c), demand.Overdue(s)...) {
		if gap.Action != "" {
			found = append(found, gap.Found)
			p.Action = cmp.Or(p.Action, gap.Action)
		}
	}
	p.Code = codeDemandUnknown
	p.Subject = "service " + s.Name.String()
	p.Expected = "the demand of all clients is reported, queried or declared"
	p.Found = strings.Join(brief.Most(found, 3), "; ")
	return p, len(found) > 0
}

// weakness says which loss a service would not survive, or returns "".
func weakness(s *catalog.Service, c *catalog.Conditions) string {
	for _, place := range worstLosses(s, c) {
		lost := Outage{place}
		if OnlyIn(s, c, place) {
			return "it has no usable endpoint outside " + place.String()
		}
		during := lost.conditions(c)
		if problem := panicProblem(footprintOf(s, c, lost), c, during, lost); problem != "" {
			return "it " + problem
		}
		if fills := Overloads(lost.service(s), during); len(fills) > 0 {
			return "if " + place.String() + " is lost, " + DescribeOverload(fills)
		}
	}
	return ""
}

// worstLosses returns the places whose loss is worth examining, the largest first. These are regions, unless the federation
// has only one. The largest is enough if the demand surely fits into the others.
func worstLosses(s *catalog.Service, c *catalog.Conditions) []catalog.Scope {
	capacities := map[catalog.Scope]float64{}
	for _, l := range loadsOf(s, c, nil) {
		place := catalog.Scope{Region: l.Region}
		if len(c.Reach) == 1 {
			place.Zone = l.Zone
		}
		if l.Capacity > 0 && (len(c.Reach) > 1 || l.Zone != "") {
			capacities[place] += l.Capacity
		}
	}
	places := slices.SortedFunc(maps.Keys(capacities), func(a, b catalog.Scope) int {
		return cmp.Or(cmp.Compare(capacities[b], capacities[a]), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Zone, b.Zone))
	})
	largest := places[:min(1, len(places))]
	var remaining float64
	for _, place := range places[len(largest):] {
		remaining += capacities[place]
	}
	if surelyFits(s, c, totalOf(demandOf(s, c)), remaining) {
		return largest
	}
	return places
}

// DescribeOverload describes overloaded regions, as in "eu-central would get 600 requests a second, and can serve 400 (150 %)".
func DescribeOverload(fills []Fill) string {
	var sum Fill
	var regions []string
	for _, f := range fills {
		regions = append(regions, f.Region)
		sum.Requests += f.Requests
		sum.Capacity += f.Capacity
	}
	return overloadSentence(regions, sum, sum.Percent())
}

// DescribeReported is [DescribeOverload] for the results of [Analyze]. Their rates are rounded, so dividing them could contradict
// the reported percentages. It uses the mean of those percentages instead, weighted by capacity.
func DescribeReported(overloads []*whatifpb.Overload) string {
	var sum Fill
	var regions []string
	var weighted, weights float64
	for _, o := range overloads {
		regions = append(regions, o.GetRegion())
		sum.Requests += o.GetRequestsPerSecond()
		sum.Capacity += o.GetCapacityPerSecond()
		weight := max(1, o.GetCapacityPerSecond())
		weighted += weight * o.GetPercent()
		weights += weight
	}
	return overloadSentence(regions, sum, weighted/weights)
}

func overloadSentence(regions []string, sum Fill, percent float64) string {
	const format = "%s would get %.0f requests a second, and can serve %.0f (%.0f %%)"
	return fmt.Sprintf(format, brief.List(regions, 5), sum.Requests, sum.Capacity, percent)
}
