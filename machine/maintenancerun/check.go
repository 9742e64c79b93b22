package maintenancerun

import (
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var (
	codeAllInMaintenance = problem.Services.Declare("all-in-maintenance", problem.Error, "All endpoints are in maintenance",
		problem.See("../failover/evacuate.md#take-a-server-out-for-maintenance"), problem.Has(problem.HurtsAsError),
		problem.Follows(problem.FlappingEndpoint))
	codeMaintenanceUnused = problem.Services.Declare("maintenance-unused", problem.Warning, "Maintenance selects no endpoint")
)

// Snapshot has the entries of one moment.
type Snapshot struct{ Entries []*maintenance.Entry }

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	if len(s.Entries) == 0 {
		return out
	}
	used := map[string]bool{}
	for _, service := range WithVersions(facts.Services) {
		out = append(out, examineService(service, used)...)
	}
	for _, entry := range s.Entries {
		if !used[entry.Name] && !entry.Expired(facts.Now) {
			out = append(out, unused(entry))
		}
	}
	return out
}

// WithVersions returns services, and once each those backends of their routes that are not exported themselves.
func WithVersions(services []*catalog.Service) (all []*catalog.Service) {
	seen := map[catalog.ServiceName]bool{}
	for _, s := range services {
		seen[s.Name] = true
		all = append(all, s)
	}
	type part struct {
		service catalog.ServiceName
		cluster string
	}
	parts := map[part]bool{}
	for _, s := range services {
		for target, v := range s.Versions {
			if v != nil && !seen[v.Name] && !parts[part{v.Name, target.Cluster}] {
				parts[part{v.Name, target.Cluster}] = true
				all = append(all, v)
			}
		}
	}
	return all
}

// examineService adds the entries that select an endpoint of the service to used.
func examineService(s *catalog.Service, used map[string]bool) []feature.Problem {
	var last *maintenance.Entry
	withheld, remaining := 0, 0
	for _, b := range s.Backends {
		remaining += len(b.Set.Endpoints)
		withheld += len(b.Withheld)
		for _, w := range b.Withheld {
			for _, entry := range w.Entries {
				used[entry.Name] = true
				if last == nil || entry.Written.After(last.Written) {
					last = entry
				}
			}
		}
	}
	if withheld == 0 || remaining > 0 {
		return nil
	}
	return []feature.Problem{{
		Code: codeAllInMaintenance, Affects: feature.OfService(s.Name), Since: last.Written,
		Expected: "an endpoint in service", Found: fmt.Sprintf("every endpoint is in maintenance, the last one %s", last),
		Action: "see why with: federator get maintenance " + last.Name + "; when the work is done, run: federator delete maintenance " + last.Name,
	}}
}

func unused(e *maintenance.Entry) feature.Problem {
	return feature.Problem{
		Code: codeMaintenanceUnused, Subject: "maintenance/" + e.Name, Since: e.Written,
		Expected: "an endpoint that it takes out of service",
		Found:    fmt.Sprintf("cluster %s has no endpoint %s now, and one that appears gets no traffic", e.Cluster, e.Endpoint),
		Action: "see why with: federator get maintenance " + e.Name +
			"; do nothing if the machine is down for the work; if it is gone permanently, run: federator delete maintenance " + e.Name,
	}
}
