package kinds

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/federation/catalog"
)

// The names of the built-in kinds.
const (
	KindDrillGate        = "DrillGate"
	KindDrillSchedule    = "DrillSchedule"
	KindExportRule       = "ExportRule"
	KindMTLSPolicy       = "MTLSPolicy"
	KindRegionTrust      = "RegionTrust"
	KindResolutionPolicy = "ResolutionPolicy"
	KindStaticService    = "StaticService"
	KindTrustDomain      = "TrustDomain"
)

// commas joins a list for a table cell. An empty list is shown as ifEmpty.
func commas(list []string, ifEmpty string) string { return cmp.Or(strings.Join(list, ","), ifEmpty) }

// pairs returns "key=value" for each entry, in the order of the keys.
func pairs[V any](m map[string]V) (out []string) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, fmt.Sprint(key, "=", m[key]))
	}
	return out
}

func exportRule() *Kind {
	return Declare(Declaration[catalog.ExportRule]{
		Info: Info{
			Name: KindExportRule, Plural: "exportrules", ShortForm: "ExportRule",
			StoredAs: catalog.KindExportRule, Role: catalog.RoleAdmin,
		},
		Required: []string{"services", "clusters"},
		Validate: catalog.ValidateExportRule,
		Columns: []Column[catalog.ExportRule]{
			{"SERVICES", func(r catalog.ExportRule) string { return commas(r.Services, "") }},
			{"CLUSTERS", func(r catalog.ExportRule) string { return commas(r.Clusters, "none") }},
		},
	})
}

func drillSchedule() *Kind {
	return Declare(Declaration[catalog.Schedule]{
		Info: Info{
			Name: KindDrillSchedule, Plural: "drillschedules", Aliases: []string{"schedule", "schedules"}, ShortForm: "DrillSchedule",
			StoredAs: catalog.KindSchedule, Role: catalog.RoleOperator,
		},
		Validate: func(name string, s catalog.Schedule) []error {
			s.Region = cmp.Or(s.Region, "local") // the agent fills in its own region
			return split(catalog.ValidateSchedule(name, s.Canonical()))
		},
		Print: printSchedule,
		Columns: []Column[catalog.Schedule]{
			{"DRILL", func(s catalog.Schedule) string { return string(s.Kind) }},
			{"SCOPE", func(s catalog.Schedule) string { return s.Scope.String() }},
			{"DAYS", func(s catalog.Schedule) string { return commas(s.Days, "all") }},
			{"AT (UTC)", func(s catalog.Schedule) string { return commas(s.At, "") }},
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

func drillGate() *Kind {
	return Declare(Declaration[Gate]{
		Info: Info{
			Name: KindDrillGate, Plural: "drillgates", Aliases: []string{"gate", "gates"},
			StoredAs: catalog.KindGate, Role: catalog.RoleAdmin,
		},
		Validate: func(name string, g Gate) []error {
			return split(catalog.ValidateGate(name, catalog.Gate{Operators: g.Operators}))
		},
		Columns: []Column[Gate]{{"OPERATORS", func(g Gate) string { return commas(g.Operators, "") }}},
	})
}

// MTLS is the spec of an MTLSPolicy. The policy has the name of its service.
type MTLS struct {
	// Ports are the names or numbers of the ports that use TLS. None means all TCP ports.
	Ports []string `json:"ports,omitempty"`
	// Redirect sends the clients of a plaintext port to a port that uses TLS, as in {grpc: grpc-tls}.
	Redirect map[string]string `json:"redirect,omitempty"`
	// Callers are NAMESPACE/ACCOUNT or NAMESPACE/*. None means every workload.
	Callers []string `json:"callers,omitempty"`
}

func mtlsPolicy() *Kind {
	return Declare(Declaration[MTLS]{
		Info: Info{
			Name: KindMTLSPolicy, Plural: "mtlspolicies", Aliases: []string{"mtls"}, Namespaced: true,
			StoredAs: catalog.KindMTLS, Role: catalog.RoleAdmin,
		},
		Validate: func(_ string, m MTLS) (errs []error) {
			if m.Callers != nil && len(m.Callers) == 0 {
				return inField("callers", errors.New("the list is empty; name the callers, or remove the field to allow every workload"))
			}
			for _, caller := range m.Callers {
				errs = append(errs, inField("callers", catalog.ValidateCaller(caller))...)
			}
			for _, port := range m.Ports {
				errs = append(errs, inField("ports", catalog.ValidateLabel("port", port))...)
			}
			for _, from := range slices.Sorted(maps.Keys(m.Redirect)) {
				errs = append(errs, inField("redirect", catalog.ValidateLabel("port", from), catalog.ValidateLabel("port", m.Redirect[from]))...)
			}
			return errs
		},
		Columns: []Column[MTLS]{
			{"PORTS", func(m MTLS) string { return commas(m.Ports, "all") }},
			{"REDIRECT", func(m MTLS) string { return commas(pairs(m.Redirect), "") }},
			{"CALLERS", func(m MTLS) string { return commas(m.Callers, "every workload") }},
		},
	})
}

// RegionTrust is the spec of a RegionTrust. The object has the name of the trusting region.
type RegionTrust struct {
	// All trusts every region, including those that join later.
	All bool `json:"all,omitempty"`
	// Regions are the trusted regions. An empty list trusts no other region.
	Regions []string `json:"regions,omitzero"`
}

func regionTrust() *Kind {
	return Declare(Declaration[RegionTrust]{
		// The agent raises the protocol only when a region stops trusting all others.
		Info: Info{Name: KindRegionTrust, Plural: "regiontrusts", StoredAs: catalog.KindRegionTrust, Role: catalog.RoleAdmin},
		Validate: func(name string, t RegionTrust) []error {
			errs := split(catalog.ValidateLabel("region", name))
			if t.All == (t.Regions != nil) {
				errs = append(errs, errors.New(`expected either "all: true" or a list of regions; "regions: []" trusts no other region`))
			}
			for _, region := range t.Regions {
				errs = append(errs, inField("regions", catalog.ValidateLabel("region", region))...)
			}
			return errs
		},
		Columns: []Column[RegionTrust]{{"TRUSTS", func(t RegionTrust) string {
			if t.All {
				return "all regions"
			}
			return commas(t.Regions, "no other region")
		}}},
	})
}
