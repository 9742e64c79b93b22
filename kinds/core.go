package kinds

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog"
)

// The names of the kinds that belong to no feature.
const (
	KindDrillGate        = "DrillGate"
	KindDrillSchedule    = "DrillSchedule"
	KindExportRule       = "ExportRule"
	KindRegionTrust      = "RegionTrust"
	KindResolutionPolicy = "ResolutionPolicy"
	KindStaticService    = "StaticService"
)

// Commas joins a list for a table cell. An empty list is shown as ifEmpty.
func Commas(list []string, ifEmpty string) string { return cmp.Or(strings.Join(list, ","), ifEmpty) }

// Pairs returns "key=value" for each entry, in the order of the keys.
func Pairs[V any](m map[string]V) (out []string) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, fmt.Sprint(key, "=", m[key]))
	}
	return out
}

// ExportRuleKind declares the kind ExportRule.
func ExportRuleKind() *Kind {
	return Declare(Declaration[catalog.ExportRule]{
		Info: Info{
			Name: KindExportRule, Plural: "exportrules",
			StoredAs: catalog.KindExportRule, Role: catalog.RoleAdmin,
		},
		Required: []string{"services", "clusters"},
		Validate: catalog.ValidateExportRule,
		Columns: []Column[catalog.ExportRule]{
			{"SERVICES", func(r catalog.ExportRule) string { return Commas(r.Services, "") }},
			{"CLUSTERS", func(r catalog.ExportRule) string { return Commas(r.Clusters, "none") }},
		},
	})
}

// DrillScheduleKind declares the kind DrillSchedule.
func DrillScheduleKind() *Kind {
	return Declare(Declaration[catalog.Schedule]{
		Info: Info{
			Name: KindDrillSchedule, Plural: "drillschedules", Aliases: []string{"schedule", "schedules"},
			StoredAs: catalog.KindSchedule, Role: catalog.RoleOperator,
		},
		Validate: func(name string, s catalog.Schedule) []error {
			s.Region = cmp.Or(s.Region, "local") // the agent fills in its own region
			return SplitErrors(catalog.ValidateSchedule(name, s.Canonical()))
		},
		Print: printSchedule,
		Columns: []Column[catalog.Schedule]{
			{"DRILL", func(s catalog.Schedule) string { return string(s.Kind) }},
			{"SCOPE", func(s catalog.Schedule) string { return s.Scope.String() }},
			{"DAYS", func(s catalog.Schedule) string { return Commas(s.Days, "all") }},
			{"AT (UTC)", func(s catalog.Schedule) string { return Commas(s.At, "") }},
			{"SUSPENDED", func(s catalog.Schedule) string { return strconv.FormatBool(s.Suspend) }},
		},
	})
}

// printSchedule writes the service of the scope as NAMESPACE/NAME. Its JSON encoding is an object.
func printSchedule(_ string, s catalog.Schedule) any {
	type scope struct {
		catalog.Scope
		Service string `json:"service,omitempty"`
	}
	out := struct {
		catalog.Schedule
		Scope scope `json:"scope"`
	}{s, scope{Scope: s.Scope}}
	if s.Scope.Service != (catalog.ServiceName{}) {
		out.Scope.Service = s.Scope.Service.String()
	}
	return out
}

// Gate is the spec of a DrillGate. Whether the gate is open is not part of it.
type Gate struct {
	// Operators are the operators who may open the gate.
	Operators []string `json:"operators"`
}

// DrillGateKind declares the kind DrillGate.
func DrillGateKind() *Kind {
	return Declare(Declaration[Gate]{
		Info: Info{
			Name: KindDrillGate, Plural: "drillgates", Aliases: []string{"gate", "gates"},
			StoredAs: catalog.KindGate, Role: catalog.RoleAdmin,
		},
		Validate: func(name string, g Gate) []error {
			return SplitErrors(catalog.ValidateGate(name, catalog.Gate{Operators: g.Operators}))
		},
		Columns: []Column[Gate]{{"OPERATORS", func(g Gate) string { return Commas(g.Operators, "") }}},
	})
}

// RegionTrust is the spec of a RegionTrust. The object has the name of the trusting region.
type RegionTrust struct {
	// All trusts every region, including those that join later.
	All bool `json:"all,omitempty"`
	// Regions are the trusted regions. An empty list trusts no other region.
	Regions []string `json:"regions,omitzero"`
}

// RegionTrustKind declares the kind RegionTrust.
func RegionTrustKind() *Kind {
	return Declare(Declaration[RegionTrust]{
		// The agent raises the protocol only when a region stops trusting all others.
		Info: Info{Name: KindRegionTrust, Plural: "regiontrusts", StoredAs: catalog.KindRegionTrust, Role: catalog.RoleAdmin},
		Validate: func(name string, t RegionTrust) []error {
			errs := SplitErrors(catalog.ValidateLabel("region", name))
			if t.All == (t.Regions != nil) {
				errs = append(errs, errors.New(`expected either "all: true" or a list of regions; "regions: []" trusts no other region`))
			}
			for _, region := range t.Regions {
				errs = append(errs, InField("regions", catalog.ValidateLabel("region", region))...)
			}
			return errs
		},
		Columns: []Column[RegionTrust]{{"TRUSTS", func(t RegionTrust) string {
			if t.All {
				return "all regions"
			}
			return Commas(t.Regions, "no other region")
		}}},
	})
}
