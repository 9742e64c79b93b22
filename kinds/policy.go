package kinds

import (
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/locality"
)

// ResolutionPolicyKind declares the kind ResolutionPolicy.
func ResolutionPolicyKind() *Kind {
	return Declare(Declaration[catalog.Policy]{
		Info: Info{
			Name: KindResolutionPolicy, Plural: "resolutionpolicies", Aliases: []string{"policy", "policies", "respol"},
			Namespaced: true, GlobalName: catalog.DefaultPolicy, StoredAs: catalog.KindPolicy, Role: catalog.RoleOperator,
			Kubernetes: Resource{Component: kindindex.Core},
		},
		Validate: locality.ValidatePolicy,
		Read:     readPolicy,
		Print:    printPolicy,
		Columns: []Column[catalog.Policy]{
			{"REGION ORDER", func(p catalog.Policy) string { return Commas(p.RegionOrder, "") }},
			{"WEIGHTS", func(p catalog.Policy) string { return Commas(Pairs(p.Weights), "") }},
			{"FAILOVER REGIONS", func(p catalog.Policy) string { return Commas(p.FailoverRegions, "") }},
		},
	})
}

// policySpec is the spec of the ResolutionPolicy CRD. It names its service, and it has lists where
// [catalog.Policy] has maps.
type policySpec struct {
	Service                 string                  `json:"service,omitempty"`
	Inherit                 *bool                   `json:"inherit,omitempty"`
	RegionOrder             []string                `json:"regionOrder,omitzero"`
	RegionOrderFrom         []regionOrderFrom       `json:"regionOrderFrom,omitzero"`
	FixedOrder              *bool                   `json:"fixedOrder,omitempty"`
	Weights                 []weight                `json:"weights,omitzero"`
	OverprovisioningPercent uint32                  `json:"overprovisioningPercent,omitempty"`
	PanicThresholdPercent   *uint32                 `json:"panicThresholdPercent,omitempty"`
	FailoverRegions         []string                `json:"failoverRegions,omitzero"`
	Ramp                    *catalog.Duration       `json:"ramp,omitempty"`
	Safety                  *catalog.Safety         `json:"safety,omitempty"`
	RegionGroups            [][]string              `json:"regionGroups,omitzero"`
	SpreadWithin            *catalog.Duration       `json:"spreadWithin,omitempty"`
	Capacity                *capacitySpec           `json:"capacity,omitempty"`
	Failback                *catalog.Failback       `json:"failback,omitempty"`
	OutsideTraffic          *catalog.OutsideTraffic `json:"outsideTraffic,omitempty"`
	SkipProbes              *bool                   `json:"skipProbes,omitempty"`
	TestRequest             *catalog.TestRequest    `json:"testRequest,omitempty"`
	CloseConnections        *bool                   `json:"closeConnections,omitempty"`
	IgnoreCallers           []string                `json:"ignoreCallers,omitzero"`
	SingleWriter            bool                    `json:"singleWriter,omitempty"`
}

type capacitySpec struct {
	RequestsPerEndpoint uint32             `json:"requestsPerEndpoint"`
	UnreportedDemand    []unreportedDemand `json:"unreportedDemand,omitempty"`
	Load                *catalog.LoadQuery `json:"load,omitempty"`
}

type unreportedDemand struct {
	From              string `json:"from"`
	RequestsPerSecond uint32 `json:"requestsPerSecond"`
}

type regionOrderFrom struct {
	From  string   `json:"from"`
	Order []string `json:"order"`
}

type weight struct {
	Place  string  `json:"place"`
	Weight *uint32 `json:"weight"` // a missing weight must not be read as 0, which removes the locality
}

func readPolicy(d *Document) catalog.Policy {
	var s policySpec
	d.Decode(d.Spec, "spec", &s)
	p := catalog.Policy{
		Inherit: s.Inherit, RegionOrder: s.RegionOrder, FixedOrder: s.FixedOrder, FailoverRegions: s.FailoverRegions,
		OverprovisioningPercent: s.OverprovisioningPercent, PanicThresholdPercent: s.PanicThresholdPercent, Ramp: s.Ramp, Safety: s.Safety,
		RegionGroups: s.RegionGroups, SpreadWithin: s.SpreadWithin, Failback: s.Failback, OutsideTraffic: s.OutsideTraffic,
		SkipProbes: s.SkipProbes, TestRequest: s.TestRequest, CloseConnections: s.CloseConnections, IgnoreCallers: s.IgnoreCallers,
		SingleWriter: s.SingleWriter,
	}
	if !d.OK() {
		return p
	}
	if namespace, name, ok := strings.Cut(s.Service, "/"); ok {
		d.Fail(Locate(d.Spec, []string{"service"}), "spec.service: expected only the name, such as %.63q; put %.63q into metadata.namespace", name, namespace)
	} else if namespace, name, ok := strings.Cut(d.Name, "/"); ok && s.Service != "" {
		d.Name = namespace + "/" + s.Service
		if name != s.Service {
			d.warnAt(Locate(d.Spec, []string{"service"}), "the policy is named after spec.service, so metadata.name "+name+" is not used")
		}
	} else if s.Service != "" {
		d.Fail(Locate(d.Spec, []string{"service"}), "spec.service: a policy for one service requires metadata.namespace")
	}
	if s.FailoverRegions != nil && len(s.FailoverRegions) == 0 { // a template may have rendered nothing
		d.warnAt(Locate(d.Spec, []string{"failoverRegions"}), "spec.failoverRegions is empty, so every region may serve, whatever the default policy says")
	}
	if s.RegionOrderFrom != nil {
		p.RegionOrderFrom = map[string][]string{}
	}
	if s.Weights != nil {
		p.Weights = map[string]uint32{}
	}
	for _, o := range s.RegionOrderFrom {
		if _, repeated := p.RegionOrderFrom[o.From]; repeated || o.Order == nil {
			d.Fail(Locate(d.Spec, []string{"regionOrderFrom"}), "spec.regionOrderFrom: expected one entry with an order for %q", o.From)
		}
		p.RegionOrderFrom[o.From] = o.Order
	}
	for _, w := range s.Weights {
		if _, repeated := p.Weights[w.Place]; repeated || w.Weight == nil {
			d.Fail(Locate(d.Spec, []string{"weights"}), "spec.weights: expected one entry with a weight for %q", w.Place)
			continue
		}
		p.Weights[w.Place] = *w.Weight
	}
	if s.Capacity != nil {
		p.Capacity = readCapacity(d, s.Capacity)
	}
	return p
}

func readCapacity(d *Document, s *capacitySpec) *catalog.Capacity {
	c := &catalog.Capacity{RequestsPerEndpoint: s.RequestsPerEndpoint, UnreportedDemand: map[string]uint32{}, Load: s.Load}
	for _, u := range s.UnreportedDemand {
		if _, repeated := c.UnreportedDemand[u.From]; repeated {
			d.Fail(Locate(d.Spec, []string{"capacity", "unreportedDemand"}), "spec.capacity.unreportedDemand: expected one entry for %q", u.From)
		}
		c.UnreportedDemand[u.From] = u.RequestsPerSecond
	}
	return c
}

func printPolicy(name string, p catalog.Policy) any {
	s := policySpec{
		Inherit: p.Inherit, RegionOrder: p.RegionOrder, FixedOrder: p.FixedOrder, FailoverRegions: p.FailoverRegions,
		OverprovisioningPercent: p.OverprovisioningPercent, PanicThresholdPercent: p.PanicThresholdPercent, Ramp: p.Ramp, Safety: p.Safety,
		RegionGroups: p.RegionGroups, SpreadWithin: p.SpreadWithin, Failback: p.Failback, OutsideTraffic: p.OutsideTraffic,
		SkipProbes: p.SkipProbes, TestRequest: p.TestRequest, CloseConnections: p.CloseConnections, IgnoreCallers: p.IgnoreCallers,
		SingleWriter: p.SingleWriter,
	}
	if c := p.Capacity; c != nil {
		s.Capacity = &capacitySpec{RequestsPerEndpoint: c.RequestsPerEndpoint, Load: c.Load}
		for _, from := range slices.Sorted(maps.Keys(c.UnreportedDemand)) {
			s.Capacity.UnreportedDemand = append(s.Capacity.UnreportedDemand, unreportedDemand{from, c.UnreportedDemand[from]})
		}
	}
	_, s.Service, _ = strings.Cut(name, "/")
	if p.RegionOrderFrom != nil {
		s.RegionOrderFrom = []regionOrderFrom{}
	}
	if p.Weights != nil {
		s.Weights = []weight{}
	}
	for _, from := range slices.Sorted(maps.Keys(p.RegionOrderFrom)) {
		s.RegionOrderFrom = append(s.RegionOrderFrom, regionOrderFrom{from, append([]string{}, p.RegionOrderFrom[from]...)})
	}
	for _, place := range slices.Sorted(maps.Keys(p.Weights)) {
		s.Weights = append(s.Weights, weight{place, new(p.Weights[place])})
	}
	return s
}
