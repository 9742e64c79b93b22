package demand

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// Gap says why a region's clients may send more than the known demand of a service.
type Gap struct {
	// Found is a clause, and Action the advice for an operator. Action is empty if the gap closes by itself, or with another problem.
	Found, Action string
}

// Gaps returns those of a service that declares a capacity, in the order of their regions.
func Gaps(s *catalog.Service, c *catalog.Conditions) (gaps []Gap) {
	policy, _ := c.Policy(s.Name)
	if policy.Capacity == nil {
		return nil
	}
	serving := servingRegions(s)
	for _, region := range c.Regions() {
		queried, isQueried := find(s, region, catalog.Queried)
		_, isReported := find(s, region, catalog.Reported)
		switch {
		case c.Reach[region] == catalog.Out:
		case c.Reach[region] == catalog.ControlPlaneLost && (isQueried || isReported):
			gaps = append(gaps, Gap{Found: "the replicas of " + region + " do not answer, so its demand is only the last known one"})
		case policy.Capacity.Load == nil:
			if use := plainUse(s, region); use != "" && !isDeclared(policy.Capacity, region) {
				gaps = append(gaps, Gap{
					Found: fmt.Sprintf("%s in %s, and the demand of those without a sidecar is unknown", use, region),
					Action: "set capacity.load or capacity.unreportedDemand in its ResolutionPolicy; " +
						"if all clients there have a sidecar, declare 1 request per second for " + region,
				})
			}
		case !slices.Contains(serving, region): // the queries of the regions that serve its clients count them
		case !isQueried:
			gaps = append(gaps, Gap{Found: region + " has not queried its load yet"})
		case queried.Problem != "":
			gaps = append(gaps, Gap{
				Found:  fmt.Sprintf("the query of its load fails in %s: %s", region, queried.Problem),
				Action: repairQuery,
			})
		}
	}
	return gaps
}

const repairQuery = "see whether the Prometheus server is up, and try the query of capacity.load there"

// Overdue returns the gaps that will open, because a query fails. Its last value still counts as known.
func Overdue(s *catalog.Service) (gaps []Gap) {
	for _, d := range s.Demand {
		if d.Source == catalog.Overdue {
			gaps = append(gaps, Gap{
				Found: fmt.Sprintf("the query of its load fails in %s, so its last value is used for up to %.0f minutes: %s",
					d.Client.Region, trustedFor.Minutes(), d.Problem),
				Action: repairQuery,
			})
		}
	}
	return gaps
}

func find(s *catalog.Service, region string, source catalog.DemandSource) (catalog.Demand, bool) {
	return lists.Find(s.Demand, func(d catalog.Demand) bool { return d.Client.Region == region && d.Source == source })
}

// plainUse says how clients in a region can call a service without a load report, or returns "".
func plainUse(s *catalog.Service, region string) string {
	if _, isLookedUp := find(s, region, catalog.LookedUp); isLookedUp {
		return "clients look it up"
	}
	if slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Region == region && b.Set.KeptName() != "" }) {
		return "clients can call its kept name"
	}
	return ""
}

func isDeclared(c *catalog.Capacity, region string) bool {
	for written := range c.UnreportedDemand {
		if from, err := catalog.ParseLocality(written); err == nil && from.Region == region {
			return true
		}
	}
	return false
}
