package diagnose

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	// The severity is usually info, so that check still exits with 0: endpoints are routinely unhealthy while their pods start.
	codeEndpointUnhealthy = problem.Services.Declare("endpoint-unhealthy", problem.Warning|problem.Info, "Some endpoints are not healthy",
		problem.Follows(problem.FlappingEndpoint))
	codeEndpointUnproven = problem.Services.Declare("endpoint-unproven", problem.Warning|problem.Info, "Listed endpoints do not answer",
		problem.See("objects.md#health-checks"))
)

// unprovenEndpoints names the listed endpoints that may be dead, or behind a firewall.
func unprovenEndpoints(s *catalog.Service) []feature.Problem {
	var unproven []string
	severity := info // if all are unproven, they all get traffic, as is right behind a firewall
	for _, b := range s.Backends {
		for i := range b.Health {
			if b.IsUnproven(i) {
				unproven = append(unproven, fmt.Sprintf("%s in cluster %s", b.Set.Endpoints[i].Address, b.Set.Cluster))
			} else {
				severity = warning
			}
		}
	}
	if len(unproven) == 0 {
		return nil
	}
	return []feature.Problem{{
		Severity: severity,
		Code:     codeEndpointUnproven,
		Affects:  feature.OfService(s.Name),
		Expected: "listed endpoints that answer the replicas",
		Found: "no replica reaches " + brief.List(unproven, feature.MaxListed) +
			"; such an endpoint is only a last resort, and its failure would go unnoticed",
		Action: "start the server, let the replicas through its firewall, or leave its network out of defaultCheckNetworks; " +
			"see all endpoints: federator endpoints " + s.Name.String(),
	}}
}

// unhealthyEndpoints reports single failing endpoints. It skips regions that are unreachable or fail as a whole.
func (v *View) unhealthyEndpoints(s *catalog.Service, checkErrors func() map[catalog.SetKey]string) []feature.Problem {
	fails := func(h catalog.Health) bool { return h == catalog.Unhealthy || h == catalog.Degraded }
	if !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return slices.ContainsFunc(b.Health, fails) }) {
		return nil
	}
	var failing []string
	var lastError string
	total := 0
	serving := 0
	lost := 0
	deadRegions := unavailableRegions(s)
	for _, b := range s.Backends {
		for i, h := range b.Health {
			if h != catalog.Draining {
				total++
			}
			if h.Available() {
				serving++
			} else if h == catalog.Unhealthy && b.Counts(i) && !b.IsPaused(i) && !v.isUnreachable(b.Region) {
				lost++
			}
			if fails(h) && !v.isUnreachable(b.Region) && !slices.Contains(deadRegions, b.Region) {
				failing = append(failing, fmt.Sprintf("%s in cluster %s is %s", b.Set.Endpoints[i].Address, b.Set.Cluster, h))
				lastError = cmp.Or(lastError, checkErrors()[b.Set.SetKey])
			}
		}
	}
	if len(failing) == 0 {
		return nil
	}
	found := fmt.Sprintf("it is degraded by %d of its %d endpoints: %s", len(failing), total, brief.List(failing, feature.MaxListed))
	severity := info
	policy, _ := v.Conditions.Policy(s.Name)
	hasStandbys := policy.PanicThresholdPercent != nil && *policy.PanicThresholdPercent == 0 // they fail their check on purpose
	if lost > serving && !hasStandbys {
		severity = warning
		found += fmt.Sprintf("; only %d of %d get all traffic", serving, serving+lost)
	}
	if lastError != "" { // last in the text, because only one replica knows it and merging keeps the longer text
		found += "; the health check last failed at " + lastError
	}
	return []feature.Problem{{
		Severity: severity,
		Code:     codeEndpointUnhealthy,
		Affects:  feature.OfService(s.Name),
		Expected: "all its endpoints are healthy",
		Found:    found,
		Action:   "wait if the program is still starting; otherwise read its log; see all endpoints: federator endpoints " + s.Name.String(),
	}}
}
