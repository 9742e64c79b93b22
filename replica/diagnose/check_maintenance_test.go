package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/machine/maintenancerun"
)

const selectsWholeService, selectsNothing = true, false

// withMaintenance adds the maintenance entry m, and optionally a service whose only endpoint it selects.
func withMaintenance(selects bool) func(*View) {
	return func(v *View) {
		entries := []*maintenance.Entry{{Name: "m", Spec: maintenance.Spec{Endpoint: "10.0.0.1", Cluster: "west-1", Reason: "disk"}}}
		v.Features = append(v.Features, maintenancerun.Snapshot{Entries: entries})
		if selects {
			backend := catalog.Backend{Region: "us-west", Set: &catalog.EndpointSet{}, Withheld: []catalog.Withheld{{Entries: entries}}}
			v.Services = append(v.Services, &catalog.Service{
				Name:     catalog.ServiceName{Namespace: "shop", Name: "z"},
				Backends: []catalog.Backend{backend},
			})
		}
	}
}

var _ = registerCases(
	problemCase{
		name:     "a machine in maintenance is gone",
		setup:    withMaintenance(selectsNothing),
		want:     []finding{{Severity: "warning", Code: "maintenance-unused", Subject: "maintenance/m"}},
		wantText: "do nothing if",
	},
	problemCase{
		name:     "a whole service is in maintenance",
		setup:    withMaintenance(selectsWholeService),
		want:     []finding{{Severity: "error", Code: "all-in-maintenance", Subject: "service shop/z"}},
		wantText: "delete maintenance m",
	},
)
