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

// The severity is info, so that check still exits with 0: endpoints are routinely unhealthy while their pods start.
var codeEndpointUnhealthy = problem.Declare("endpoint-unhealthy", problem.Info, "Some endpoints are not healthy",
	"Some endpoints of a service are unhealthy or degraded, and others serve.")

// unhealthyEndpoints reports single failing endpoints. It skips regions that are unreachable or fail as a whole.
func (v *View) unhealthyEndpoints(s *catalog.Service, checkErrors func() map[catalog.SetKey]string) []feature.Problem {
	fails := func(h catalog.Health) bool { return h == catalog.Unhealthy || h == catalog.Degraded }
	if !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return slices.ContainsFunc(b.Health, fails) }) {
		return nil
	}
	var failing []string
	var lastError string
	total := 0
	deadRegions := unavailableRegions(s)
	for _, b := range s.Backends {
		for i, h := range b.Health {
			if h != catalog.Draining {
				total++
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
	if lastError != "" { // last in the text, because only one replica knows it and merging keeps the longer text
		found += "; the health check last failed at " + lastError
	}
	return []feature.Problem{{
		Severity: info,
		Code:     codeEndpointUnhealthy,
		Subject:  "service " + s.Name.String(),
		Affects:  feature.OfService(s.Name),
		Expected: "all its endpoints are healthy",
		Found:    found,
		Action:   "wait if the program is still starting; otherwise read its log; see all endpoints: federator endpoints " + s.Name.String(),
	}}
}
