package kinds

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/machine/maintenance"
)

// KindMaintenance is the name of the kind that takes endpoints out of service.
const KindMaintenance = "Maintenance"

func maintenanceKind() *Kind {
	return Declare(Declaration[maintenance.Spec]{
		Info: Info{
			Name: KindMaintenance, Plural: "maintenances",
			StoredAs: maintenance.StoredAs, Role: catalog.RoleOperator, Protocol: maintenance.Protocol,
		},
		Required: []string{"endpoint", "reason"},
		Validate: validateMaintenance,
		Columns: []Column[maintenance.Spec]{
			{"ENDPOINT", func(s maintenance.Spec) string { return s.Endpoint }},
			{"SERVICE", func(s maintenance.Spec) string { return cmp.Or(s.Service, "all") }},
			{"CLUSTER", func(s maintenance.Spec) string { return s.Cluster }},
			{"UNTIL", func(s maintenance.Spec) string {
				if s.Until.IsZero() {
					return "further notice"
				}
				return s.Until.UTC().Format(time.RFC3339)
			}},
			{"REASON", func(s maintenance.Spec) string { return s.Reason }},
		},
	})
}

func validateMaintenance(_ string, s maintenance.Spec) []error {
	errs := slices.Concat(inField("endpoint", maintenance.ValidateEndpoint(s.Endpoint)), inField("reason", maintenance.ValidateReason(s.Reason)))
	if s.Service != "" {
		_, err := catalog.ParseServiceName(s.Service)
		errs = append(errs, inField("service", err)...)
	}
	if s.Cluster != "" {
		errs = append(errs, inField("cluster", catalog.ValidateLabel("cluster", s.Cluster))...)
	}
	return errs
}
