package egress

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/dataplane/sidecar"
)

// Decode reads a stored policy. An unknown field makes it invalid, because a field of a later release may restrict something.
func Decode(name string, spec []byte) *Object {
	var p Policy
	decoder := json.NewDecoder(bytes.NewReader(spec))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&p)
	return NewObject(name, p, err)
}

// Defaults are the egress sections of the FederationPolicies.
type Defaults []ruleSet

// ruleSet is a default, or the effect of a namespace's own policies.
type ruleSet struct {
	*sidecar.EgressRules
	dryRun bool
	// reach is nil for the latter.
	reach *precedence.Reach
}

// NewDefaults decodes the sections.
func NewDefaults(set *defaults.Set) (all Defaults) {
	for _, o := range set.Federation() {
		if o.Egress == nil {
			continue
		}
		// The name is that of the kind too, which tells it from the names of a namespace's policies.
		section := Decode(o.Kind.StoredAs()+"/"+o.Name, o.Egress)
		if o.Invalid != "" {
			section = NewObject(section.name, Policy{DryRun: section.dryRun}, errors.New(o.Invalid))
		}
		if section.denies {
			rules := &sidecar.EgressRules{Policies: []string{section.name}, Allow: section.allow, Services: section.services}
			all = append(all, ruleSet{rules, section.dryRun, &o.Reach})
		}
	}
	return all
}

// Apply returns the rules for the sidecars of a namespace in a region. own is the effect of the namespace's policies. As among
// those, a dry run has no effect while another policy is enforced.
func (d Defaults) Apply(own sidecar.Egress, region, namespace string) sidecar.Egress {
	var enforced, dryRuns Defaults
	for _, r := range d {
		switch {
		case !r.reach.Covers(region, namespace):
		case r.dryRun:
			dryRuns = append(dryRuns, r)
		default:
			enforced = append(enforced, r)
		}
	}
	switch {
	case len(enforced) > 0:
		return sidecar.Egress{Enforced: enforced.combine(own.Enforced)}
	case len(dryRuns) > 0 && own.Enforced == nil:
		return sidecar.Egress{DryRun: dryRuns.combine(own.DryRun)}
	}
	return own
}

// combine returns what the defaults allow together with a namespace's own rules, which may be nil.
func (d Defaults) combine(own *sidecar.EgressRules) (all *sidecar.EgressRules) {
	var narrower []Defaults
	if own != nil {
		narrower = []Defaults{{{EgressRules: own}}}
	}
	for _, group := range precedence.AllowLists(narrower, d, func(r ruleSet) precedence.Level { return r.reach.Level() }) {
		sum := &sidecar.EgressRules{}
		for _, r := range group {
			sum.Policies = append(sum.Policies, r.Policies...)
			sum.Allow = append(sum.Allow, r.Allow...)
			sum.Services = append(sum.Services, r.Services...)
		}
		if all != nil {
			sum = intersect(all, sum)
		}
		all = sum
	}
	all.Policies = slices.Compact(all.Policies) // several clusters may have the same object
	all.Services = slices.Compact(slices.Sorted(slices.Values(all.Services)))
	return all
}

// intersect returns rules that allow what both allow, in at most [MaxNetworks] exceptions.
func intersect(a, b *sidecar.EgressRules) *sidecar.EgressRules {
	both := &sidecar.EgressRules{Policies: slices.Concat(a.Policies, b.Policies)}
	for _, name := range slices.Concat(a.Services, b.Services) {
		if a.AllowsService(name) && b.AllowsService(name) {
			both.Services = append(both.Services, name)
		}
	}
	for _, x := range a.Allow {
		for _, y := range b.Allow {
			if common, exists := overlap(x, y); exists && len(both.Allow) < MaxNetworks {
				both.Allow = append(both.Allow, common)
			}
		}
	}
	return both
}

func overlap(x, y sidecar.EgressException) (common sidecar.EgressException, exists bool) {
	if !x.Network.Overlaps(y.Network) {
		return common, false
	}
	common.Network = x.Network
	if y.Network.Bits() > x.Network.Bits() {
		common.Network = y.Network
	}
	if len(x.Ports) == 0 {
		common.Ports = y.Ports
		return common, true
	}
	common.Ports = slices.DeleteFunc(slices.Clone(x.Ports), func(port uint16) bool { return !y.HasPort(port) })
	return common, len(common.Ports) > 0
}
