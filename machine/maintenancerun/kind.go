package maintenancerun

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
)

// KindName is the name of the kind that takes endpoints out of service.
const KindName = "Maintenance"

// Declaration declares that kind.
func Declaration() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[maintenance.Spec]{
		Info: kinds.Info{
			Name: KindName, Plural: "maintenances",
			StoredAs: maintenance.StoredAs, Role: catalog.RoleOperator, Protocol: raftprotocol.Machines, OnlyApplyChecks: true,
		},
		Required: []string{"endpoint", "reason"},
		Validate: validateMaintenance,
		Columns: []kinds.Column[maintenance.Spec]{
			{Heading: "ENDPOINT", Value: func(s maintenance.Spec) string { return s.Endpoint }},
			{Heading: "SERVICE", Value: func(s maintenance.Spec) string { return cmp.Or(s.Service, "all") }},
			{Heading: "CLUSTER", Value: func(s maintenance.Spec) string { return s.Cluster }},
			{Heading: "UNTIL", Value: func(s maintenance.Spec) string {
				if s.Until.IsZero() {
					return "further notice"
				}
				return s.Until.UTC().Format(time.RFC3339)
			}},
			{Heading: "REASON", Value: func(s maintenance.Spec) string { return s.Reason }},
		},
	})
}

func validateMaintenance(_ string, s maintenance.Spec) []error {
	errs := slices.Concat(kinds.InField("endpoint", maintenance.ValidateEndpoint(s.Endpoint)),
		kinds.InField("reason", maintenance.ValidateReason(s.Reason)))
	if s.CloseAllAfter < 0 {
		errs = append(errs, kinds.InField("closeAllAfter", fmt.Errorf("expected a positive duration, found %s", s.CloseAllAfter))...)
	}
	if s.Service != "" {
		_, err := catalog.ParseServiceName(s.Service)
		errs = append(errs, kinds.InField("service", err)...)
	}
	if s.Cluster != "" {
		errs = append(errs, kinds.InField("cluster", catalog.ValidateLabel("cluster", s.Cluster))...)
	}
	return errs
}
