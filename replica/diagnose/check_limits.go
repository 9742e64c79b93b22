package diagnose

import (
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/internal/problem"
)

var (
	codeLimitNear = problem.Regions.Declare("limit-near", problem.Warning, "Supported limit is nearly reached",
		problem.See("limits.md#size-of-a-federation"))
	codeLimitReached = problem.Regions.Declare("limit-reached", problem.Warning, "Supported limit is reached",
		problem.See("limits.md#size-of-a-federation"))
	codeSizeUntested = problem.Regions.Declare("size-untested", problem.Warning, "Federation is larger than any that was tested",
		problem.See("limits.md#size-of-a-federation"))
)

// checkLimits reports each supported limit, such as the number of services, that is reached or nearly reached.
func (v *View) checkLimits() (out []feature.Problem) {
	for _, use := range v.Usage.Uses() {
		if !use.Near() {
			continue
		}
		p := feature.Problem{Code: codeLimitNear, Subject: use.Resource + " of the " + use.Scope,
			Expected: "at most " + use.Limit.String(),
			Found:    use.Amount() + "; more will be refused at the limit", Action: "see what is in use: federator status; " + use.Remedy}
		if use.Reached() {
			p.Code, p.Found = codeLimitReached, use.Amount()+"; existing ones keep working, and more are refused"
		}
		out = append(out, p)
	}
	return append(out, v.checkTestedSize()...)
}

// checkTestedSize reports a federation that is larger than the largest one that has run with capacities, load reports and a drill.
func (v *View) checkTestedSize() []feature.Problem {
	capacities := 0
	for _, s := range v.Conditions.WithPolicy(v.Services, catalog.Policy.HasCapacity) {
		capacities += len(s.Backends)
	}
	if v.Usage.Regions <= limits.TestedRegions && capacities <= limits.TestedCapacities {
		return nil
	}
	const size = "%d regions, and %d services with a capacity, counted once for each cluster"
	return []feature.Problem{{
		Code:     codeSizeUntested,
		Subject:  "size of the federation",
		Expected: "at most the tested size of " + fmt.Sprintf(size, limits.TestedRegions, limits.TestedCapacities),
		Found:    fmt.Sprintf(size, v.Usage.Regions, capacities),
		Action:   "watch the CPU of the replicas, and test a failover at this size with a drill",
	}}
}
