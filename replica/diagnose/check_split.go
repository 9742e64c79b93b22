package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/signals/health"
)

// While a region is unreachable, the health of its endpoints comes from this replica's own probes. A network partition
// would therefore cause a problem for every service there. The functions in this file combine such problems into one.

// minSplit is the number of unreachable regions from which they are reported as one split of the network.
const minSplit = 3

func (v *View) isUnreachable(region string) bool {
	r := v.region(region)
	return r != nil && !r.Own && r.Reach != catalog.Reachable
}

// splitProblem reports several unreachable regions as one split of the network. It has the code of the worst state.
func (v *View) splitProblem(regions []*RegionView) feature.Problem {
	p := feature.Problem{Code: codeRegionSilent, Expected: "their replicas answer heartbeats",
		Action: "the network is probably split: check UDP to their gossip ports and TCP to their peer ports; " +
			"see when they last answered: federator members. The regions may still be running, so do not remove them or take over" +
			v.locateAuthorityAdvice(regions)}
	var names, states []string
	for _, r := range regions {
		names = append(names, r.Name)
		p.Since = wait.Earliest(p.Since, r.Since)
	}
	for _, state := range []struct {
		reach catalog.Reach
		text  string
	}{
		{catalog.Silent, "the endpoints in %s are being probed"},
		{catalog.ControlPlaneLost, "endpoints in %s answer, and their last known state is served"},
		{catalog.Out, "the endpoints in %s do not answer either, and get no traffic while another region can serve"},
	} {
		var inState []string
		for _, r := range regions {
			if r.Reach == state.reach {
				inState = append(inState, r.Name)
			}
		}
		if len(inState) == 0 {
			continue
		}
		states = append(states, fmt.Sprintf(state.text, strings.Join(inState, ", ")))
		if state.reach != catalog.Silent {
			p.Severity, p.Code = severe, reachCodes[state.reach]
		}
	}
	p.Subject, p.Affects = "regions "+strings.Join(names, ", "), feature.OfRegion(names...)
	p.Found = fmt.Sprintf("the replicas of %d regions are unreachable from here; %s", len(regions), strings.Join(states, "; "))
	if slices.ContainsFunc(regions, v.awaitsStream) {
		p.Action = awaitedStreamAction
	}
	return p
}

// failsOnlyWhereUnreachable reports whether a service has unavailable endpoints, and all of them are in unreachable regions.
func (v *View) failsOnlyWhereUnreachable(s *catalog.Service) bool {
	found := false
	for _, b := range s.Backends {
		if slices.ContainsFunc(b.Health, func(h catalog.Health) bool { return isUnavailable(h) && h != catalog.Draining }) {
			if !v.isUnreachable(b.Region) {
				return false
			}
			found = true
		}
	}
	return found
}

// partitionProblem turns p into one problem for all services that a partition affects. It returns nil if there are none.
func partitionProblem(p feature.Problem, services []catalog.ServiceName) []feature.Problem {
	if len(services) == 0 {
		return nil
	}
	names := lists.Strings(services)
	p.Subject = "service " + names[0]
	if len(names) > 1 {
		p.Subject = fmt.Sprintf("%d services", len(names))
		p.Found = strings.Join(brief.Most(names, 5), ", ") + ": " + p.Found
	}
	p.Affects = feature.OfService(services[:min(len(services), health.MaxCombined)]...)
	p.Action = "restore the connection to the unreachable regions; see the endpoints: federator endpoints " + names[0]
	return []feature.Problem{p}
}

// strandedServices reports the services whose only endpoints are in unreachable regions, and do not answer.
func strandedServices(services []catalog.ServiceName) []feature.Problem {
	return partitionProblem(feature.Problem{Code: codeNoHealthyEndpoint, Expected: "a healthy endpoint in at least one region",
		Found: "all endpoints are in unreachable regions, and none is known to work from here; they may be healthy in their own regions",
	}, services)
}

// failingProbes returns a suffix for Problem.Found that lists the services without an available endpoint in the region, or "".
func (v *View) failingProbes(region string) string {
	var names []string
	for _, s := range v.Services {
		if slices.Contains(unavailableRegions(s), region) {
			names = append(names, s.Name.String())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; no endpoint there is known to work from here for " + strings.Join(brief.Most(names, 5), ", ")
}
