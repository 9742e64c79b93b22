package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/source/setmerge"
)

var (
	codeUnownedHealth = problem.Services.Declare("unowned-health", problem.Warning, "Endpoints are not health-checked",
		problem.Follows(problem.PausedReplica, problem.LostRegion))
	codeServiceConflict = problem.Services.Declare("service-conflict", problem.Warning, "Exports of a service conflict")
	codeNoEndpoints     = problem.Services.Declare("no-endpoints", problem.Info, "Service has no endpoints")
	codeHealthUnknown   = problem.Services.Declare("health-unknown", problem.Warning, "Endpoint health is unknown",
		problem.Follows(problem.LostEndpoints))
	codeNoHealthyEndpoint = problem.Services.Declare("no-healthy-endpoint", problem.Error|problem.Info, "No endpoint is healthy",
		problem.Has(problem.HurtsAsError), problem.Follows(problem.LostEndpoints, problem.FlappingEndpoint))
	codeNoHealthyEndpointInRegion = problem.Services.Declare("no-healthy-endpoint-in-region", problem.Warning,
		"No endpoint in a region is healthy", problem.Follows(problem.FlappingEndpoint))
)

// checkSources reports sources that cannot be read, and clusters in which no replica runs health checks.
func (v *View) checkSources() (out []feature.Problem) {
	for _, c := range v.Clusters {
		if r := v.region(c.Region); r != nil && r.removed() {
			continue
		}
		subject := "cluster " + c.Name + " of " + c.Region
		if c.SourceError != "" {
			found := c.SourceError
			if c.services+c.refused > 0 { // the cluster has published services, even if export rules refuse them
				found += "; the last valid state stays published, marked stale"
			}
			out = append(out, feature.Problem{Code: codeSource, Subject: subject,
				Expected: "a source that can be read", Found: found,
				Action: "fix the services file, or the connection to the Kubernetes API server; " +
					"the source is read again automatically",
				Since: c.StaleSince, Affects: feature.OfCluster(c.Name)})
		}
		if c.HealthOwner == "" && c.endpoints > 0 {
			out = append(out, feature.Problem{Code: codeUnownedHealth, Subject: subject,
				Affects:  feature.OfCluster(c.Name),
				Expected: "a replica that checks its endpoints",
				Found:    "no replica of the cluster is running", Action: "start a replica of this cluster, or join one with --cluster " + c.Name})
		}
	}
	return out
}

func (v *View) checkServices() (out []feature.Problem) {
	var unknown []*catalog.Service     // those without any health check result yet
	var stranded []catalog.ServiceName // those that are down only because their regions are unreachable
	checkErrors := sync.OnceValue(func() map[catalog.SetKey]string { return checkErrorsOf(v.Features) })
	for _, s := range v.Services {
		for _, conflict := range s.Conflicts {
			out = append(out, feature.Problem{Code: codeServiceConflict, Affects: feature.OfService(s.Name),
				Expected: "the same properties in every cluster",
				Found:    conflict.Message,
				Action:   "export the service with the same properties in every cluster; until then the oldest export takes precedence (KEP-1645)"})
		}
		if s.Primary != nil { // its standbys fail their check on purpose, and failover/primary reports the rest
			continue
		}
		problems, isUnknown := v.checkEndpoints(s, checkErrors)
		for _, p := range problems {
			if p.Code == codeNoHealthyEndpoint && v.failsOnlyWhereUnreachable(s) {
				stranded = append(stranded, s.Name)
			} else {
				out = append(out, p)
			}
		}
		if isUnknown {
			unknown = append(unknown, s)
		}
	}
	out = append(out, strandedServices(stranded)...)
	for _, snapshot := range v.Features {
		if checks, ok := snapshot.(*HealthChecks); ok {
			unknown = checks.overdue(unknown, v.Now)
		}
	}
	for _, s := range unknown {
		total := 0
		for _, b := range s.Backends {
			total += len(b.Health)
		}
		out = append(out, feature.Problem{Code: codeHealthUnknown, Affects: feature.OfService(s.Name),
			Expected: "health check results for its endpoints",
			Found:    fmt.Sprintf("none of %d endpoints has a result yet", total),
			Action:   "make sure that a replica of the service's cluster is running: federator members"})
	}
	return out
}

// checkErrorsOf prefers the other sources to [HealthChecks], which knows only the last error of a probe.
func checkErrorsOf(snapshots []feature.Snapshot) map[catalog.SetKey]string {
	all := map[catalog.SetKey]string{}
	for _, snapshot := range snapshots {
		source, ok := snapshot.(feature.CheckErrorSource)
		if !ok {
			continue
		}
		_, ofProbes := source.(*HealthChecks)
		for set, text := range source.CheckErrors() {
			if !ofProbes || all[set] == "" {
				all[set] = text
			}
		}
	}
	return all
}

// whyUnhealthy returns a suffix for Problem.Found that says why the endpoints in region fail; "" means all regions. The error of
// the health check comes last, because only one replica knows it and [merger.addProblems] keeps the longer text.
func (v *View) whyUnhealthy(s *catalog.Service, region string, checkErrors map[catalog.SetKey]string) string {
	why := "; their source reports them as unhealthy"
	lastError, someUnreachable := "", false
	for _, b := range s.Backends {
		switch {
		case region != "" && b.Region != region, !slices.Contains(b.Health, catalog.Unhealthy): // this backend is not part of the problem
		case v.isUnreachable(b.Region):
			someUnreachable = true
		case b.Set.Check != nil || b.Set.HasDefaultCheck() || setmerge.HasOrigins(b.Set): // an origin, such as a machine, checks its own endpoints
			why = "; their health check fails"
			lastError = cmp.Or(lastError, checkErrors[b.Set.SetKey])
		case b.Set.Source == kubeOrigin:
			why = "; their pods are not ready"
		}
	}
	if someUnreachable {
		why = "; some are in unreachable regions, and of the others," + strings.TrimPrefix(why, ";")
	}
	if lastError != "" {
		return why + ", last at " + lastError
	}
	return why
}

// checkEndpoints reports missing and failing endpoints of a service. isUnknown is true if none has a health check result yet.
func (v *View) checkEndpoints(s *catalog.Service, checkErrors func() map[catalog.SetKey]string) (out []feature.Problem, isUnknown bool) {
	var counts [math.MaxUint8 + 1]int32 // by health
	var total int32
	for _, b := range s.Backends {
		total += int32(len(b.Health))
		for _, h := range b.Health {
			counts[h]++
		}
		if len(b.Health)+len(b.Withheld) == 0 {
			out = append(out, feature.Problem{Code: codeNoEndpoints,
				Subject:  "service " + s.Name.String() + " in cluster " + b.Set.Cluster,
				Affects:  feature.OfService(s.Name),
				Expected: "at least one endpoint", Found: "the service is exported without any endpoints",
				Action: "ignore this if it is scaled to zero; otherwise add endpoints, or stop exporting the service from that cluster"})
		}
	}
	if total == counts[catalog.Healthy] {
		return out, false
	}
	unproven := unprovenEndpoints(s)
	out = append(out, unproven...)
	switch {
	case total == counts[catalog.Draining]: // draining endpoints stop on purpose
	case counts[catalog.Healthy]+counts[catalog.Degraded] > 0:
		out = slices.Concat(out, v.checkUnavailableRegions(s, checkErrors), v.unhealthyEndpoints(s, checkErrors))
	case counts[catalog.Unknown]+counts[catalog.Draining] == total:
		return out, unproven == nil
	default:
		out = append(out, feature.Problem{Code: codeNoHealthyEndpoint, Affects: feature.OfService(s.Name),
			Expected: "a healthy endpoint in at least one region",
			Found:    fmt.Sprintf("none of %d endpoints is healthy; %s%s", total, lastResortOf(s), v.whyUnhealthy(s, "", checkErrors())),
			Action:   "check the service and its health check: federator endpoints " + s.Name.String()})
	}
	return out, false
}

// lastResortOf says where the clients of a service without an available endpoint are sent.
func lastResortOf(s *catalog.Service) string {
	lastResort := "clients get no endpoint"
	for _, b := range s.Backends {
		for i, h := range b.Health {
			switch {
			case b.IsUnproven(i):
				return "clients are sent to those that no replica reaches"
			case !b.IsPod(i) || !b.Closed(i):
				return "clients are sent to those that fail their check (panic mode), unless the policy disables that"
			case h == catalog.Draining && !s.Headless:
				lastResort = "clients are sent only to the pods that are terminating"
			}
		}
	}
	return lastResort
}

// unavailableRegions returns the regions in which all endpoints of a service are unavailable, in order.
func unavailableRegions(s *catalog.Service) []string {
	serves := map[string]bool{}
	for _, b := range s.Backends {
		for i, h := range b.Health {
			if h != catalog.Draining && !b.IsUnproven(i) {
				serves[b.Region] = serves[b.Region] || !isUnavailable(h)
			}
		}
	}
	maps.DeleteFunc(serves, func(_ string, serves bool) bool { return serves })
	return slices.Sorted(maps.Keys(serves))
}

// checkUnavailableRegions reports the reachable regions in which a service has no available endpoint.
func (v *View) checkUnavailableRegions(s *catalog.Service, checkErrors func() map[catalog.SetKey]string) (out []feature.Problem) {
	for _, region := range slices.DeleteFunc(unavailableRegions(s), v.isUnreachable) {
		total := 0
		for _, b := range s.Backends {
			for _, h := range b.Health {
				if b.Region == region && h != catalog.Draining {
					total++
				}
			}
		}
		out = append(out, feature.Problem{Code: codeNoHealthyEndpointInRegion, Subject: "service " + s.Name.String() + " in region " + region,
			Affects:  feature.OfService(s.Name),
			Expected: "a healthy endpoint in that region",
			Found: fmt.Sprintf("none of %d endpoints is healthy; the region's clients are sent to other regions%s",
				total, v.whyUnhealthy(s, region, checkErrors())),
			Action: fmt.Sprintf("see which endpoints fail: federator endpoints %s --region %s", s.Name, region)})
	}
	return out
}
