package traffic

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// ignoredByRules describes the settings of a policy that the rules which it covers leave without effect.
func (m *merger) ignoredByRules(t policyTarget) (notes []string) {
	var forwarding []*Rule
	for i := range m.config.Rules {
		if r := &m.config.Rules[i]; t.covers(r) && len(r.forwarding()) > 0 {
			forwarding = append(forwarding, r)
		}
	}
	for _, r := range forwarding {
		if r.Policy.Sources["loadBalancer"].Origin == t.Origin && r.Policy.LoadBalancer.Algorithm() == RingHash && r.choosesAtRandom() {
			notes = append(notes, fmt.Sprintf("loadBalancer.consistentHash does not keep a session with one backend of rule %d of %s, "+
				"because the backends differ in their rewrites, redirects or mirrors", r.Index+1, r.Origin))
		}
	}
	switch {
	case !t.ref.isRoute():
	case len(forwarding) == 0:
		for _, section := range setFields(&t.Policy.Settings) {
			if section != "fault" && section != "fixedResponse" && section != "rateLimits" {
				notes = append(notes, section+" has no effect, because the target forwards no request")
			}
		}
	default:
		notes = append(notes, overridden("timeouts", t.Policy.Timeouts, forwarding, func(r *Rule) *Timeouts { return r.Timeouts })...)
		notes = append(notes, overridden("retry", t.Policy.Retry, forwarding, func(r *Rule) *Retry { return r.Retry })...)
	}
	return slices.Compact(notes)
}

// choosesAtRandom reports whether Envoy needs several routes for the rule, and so cannot choose its backend by a hash.
func (r *Rule) choosesAtRandom() bool {
	var kinds []Filters
	for _, b := range r.Backends {
		if b.Weight > 0 {
			kinds = append(kinds, Filters{Rewrite: b.Filters.Rewrite, Redirect: b.Filters.Redirect, Mirrors: b.Filters.Mirrors})
		}
	}
	return slices.ContainsFunc(kinds, func(f Filters) bool { return !reflect.DeepEqual(f, kinds[0]) })
}

// overridden describes the fields of a policy's section that all rules set themselves.
func overridden[T any](name string, section *T, rules []*Rule, own func(*Rule) *T) (notes []string) {
	for _, field := range setFields(section) {
		if !slices.ContainsFunc(rules, func(r *Rule) bool { return !slices.Contains(setFields(own(r)), field) }) {
			notes = append(notes, fmt.Sprintf("%s.%s has no effect, because %s sets its own", name, field, rules[0].Origin))
		}
	}
	return notes
}

// setFields returns the names that the fields of a struct have in files, if they are set. The struct may be nil.
func setFields[T any](section *T) (names []string) {
	if section == nil {
		return nil
	}
	for field, value := range reflect.ValueOf(section).Elem().Fields() {
		if !value.IsZero() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			names = append(names, name)
		}
	}
	return names
}
