package traffic

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/precedence"
)

// policyTarget is one accepted reference of a policy.
type policyTarget struct {
	*Object
	ref    TargetRef
	status *Status
}

// specificity is lower for a narrower target.
func (t policyTarget) specificity() int {
	switch {
	case t.ref.SectionName != "":
		return 0
	case t.ref.isRoute():
		return 1
	}
	return 2
}

func (t policyTarget) covers(r *Rule) bool {
	if !t.ref.isRoute() {
		return true
	}
	return r != nil && r.Origin.Kind == Kind(t.ref.Kind) && r.Origin.Namespace == t.Namespace && r.Origin.Name == t.ref.Name &&
		(t.ref.SectionName == "" || t.ref.SectionName == r.Name) &&
		// A cluster's policy does not reach the local route of another cluster.
		(t.Cluster == "" || r.Cluster == "" || r.Cluster == t.Cluster)
}

// applyPolicies sets the effective policy of the service and of each rule. For each section,
// operators' policies come first, then narrower targets, and then older policies.
func (m *merger) applyPolicies() {
	var targets []policyTarget
	var statuses []*Status
	for _, o := range m.Objects {
		if o.Policy == nil {
			continue
		}
		for i, ref := range o.Policy.TargetRefs {
			t := policyTarget{o, ref, &Status{Origin: o.Origin, Ref: i, Service: m.Name}}
			if !m.concerns(t) {
				continue
			}
			statuses = append(statuses, t.status)
			if t.status.Acceptance = m.judgePolicy(t); t.status.Acceptance.Reason == Accepted {
				targets = append(targets, t)
			}
		}
	}
	slices.SortStableFunc(targets, func(a, b policyTarget) int {
		return cmp.Or(compareBool(a.Cluster != "", b.Cluster != ""), cmp.Compare(a.specificity(), b.specificity()))
	})
	outcomes := sectionOutcomes{}
	ranked := m.withDefaults(targets)
	m.config.Policy = outcomes.combine(ranked, nil)
	for i := range m.config.Rules {
		r := &m.config.Rules[i]
		r.Policy = outcomes.combine(ranked, r)
		r.Policy.Timeouts = override(&r.Policy, "timeouts", r.Policy.Timeouts, r.Timeouts, r.Origin)
		r.Policy.Retry = override(&r.Policy, "retry", r.Policy.Retry, r.Retry, r.Origin)
	}
	for _, t := range targets {
		outcomes.report(t)
		if t.status.Acceptance.Reason == Accepted {
			t.status.Shadowed = append(t.status.Shadowed, m.ignoredByRules(t)...)
		}
	}
	for _, s := range statuses {
		m.statuses = append(m.statuses, *s)
	}
}

// concerns reports whether a reference names the service or one of its routes.
func (m *merger) concerns(t policyTarget) bool {
	if t.Namespace != m.Name.Namespace && !m.ofConsumer(t.Object) {
		return false
	}
	if !t.ref.isRoute() {
		return m.Name == Name{t.Namespace, t.ref.Name}
	}
	return slices.ContainsFunc(m.attachments, func(a *attachment) bool {
		return a.Kind == Kind(t.ref.Kind) && a.Namespace == t.Namespace && a.Name == t.ref.Name
	})
}

func (m *merger) judgePolicy(t policyTarget) Condition {
	c := m.judge(t.Object, TargetNotFound)
	if c.Reason != Accepted || !t.ref.isRoute() || slices.ContainsFunc(m.config.Rules, func(r Rule) bool { return t.covers(&r) }) {
		return c
	}
	route := Origin{Kind: Kind(t.ref.Kind), Namespace: t.Namespace, Name: t.ref.Name}
	if t.ref.SectionName != "" {
		return Condition{TargetNotFound, fmt.Sprintf("%s has no rule named %s in effect", route, t.ref.SectionName)}
	}
	return Condition{TargetNotFound, fmt.Sprintf("%s is not in effect", route)}
}

// MissingTargets returns a status for each reference of a policy that may name something other than a service. It is the
// right one unless a service or a Gateway has a verdict on that reference.
func (o *Object) MissingTargets() (all []Status) {
	add := func(ref int, kind, name string) {
		target := Origin{Kind: Kind(kind), Namespace: o.Namespace, Name: name}
		status := Status{Origin: o.Origin, Ref: ref, Acceptance: Condition{TargetNotFound, fmt.Sprintf("%s does not exist", target)}}
		if o.Invalid != "" {
			status.Acceptance = Condition{UnsupportedValue, o.Invalid}
		}
		all = append(all, status)
	}
	if o.Policy != nil {
		for i, target := range o.Policy.TargetRefs {
			add(i, target.Kind, target.Name)
		}
	}
	if o.Telemetry.TargetsGateways() {
		for i, target := range o.Telemetry.TargetRefs {
			add(i, target.Kind, target.Name)
		}
	}
	return all
}

// sectionOutcomes holds, for each section of each reference, the object that took its place. It
// holds nil for a section that is in effect anywhere.
type sectionOutcomes map[*Status]map[string]*Origin

// combine returns the policy of a rule, or that of the service if the rule is nil.
func (outcomes sectionOutcomes) combine(targets []policyTarget, r *Rule) (e Effective) {
	into := reflect.ValueOf(&e.Settings).Elem()
	for _, t := range targets {
		if !t.covers(r) {
			continue
		}
		if outcomes[t.status] == nil {
			outcomes[t.status] = map[string]*Origin{}
		}
		for field, section := range reflect.ValueOf(t.Policy.Settings).Fields() {
			if section.IsZero() {
				continue
			}
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			current := into.FieldByIndex(field.Index)
			if current.IsZero() {
				current.Set(section)
				e.setSource(name, Source{t.Origin, t.WrittenAt, t.Default.Level() == precedence.Final})
			}
			_, known := outcomes[t.status][name]
			if reflect.DeepEqual(current.Interface(), section.Interface()) {
				outcomes[t.status][name] = nil
			} else if !known {
				outcomes[t.status][name] = new(e.Sources[name].Origin)
			}
		}
	}
	return e
}

// report adds the sections without effect to the status of a reference.
func (outcomes sectionOutcomes) report(t policyTarget) {
	sections := outcomes[t.status]
	for name, winner := range sections {
		if winner != nil {
			t.status.Shadowed = append(t.status.Shadowed, fmt.Sprintf("%s has no effect, because %s takes precedence", name, winner))
		}
	}
	slices.Sort(t.status.Shadowed)
	if len(sections) > 0 && len(t.status.Shadowed) == len(sections) {
		t.status.Acceptance = Condition{Conflicted, strings.Join(t.status.Shadowed, "; ")}
		t.status.Shadowed = nil
	}
}

func (e *Effective) setSource(section string, s Source) {
	if e.Sources == nil {
		e.Sources = map[string]Source{}
	}
	e.Sources[section] = s
}

// override returns a section of a policy with the fields that a rule sets itself.
func override[T any](e *Effective, name string, section, own *T, rule Origin) *T {
	if own == nil || e.Sources[name].Final {
		return section
	}
	merged := new(T)
	if section != nil {
		*merged = *section
	}
	for field, value := range reflect.ValueOf(own).Elem().Fields() {
		if !value.IsZero() {
			reflect.ValueOf(merged).Elem().FieldByIndex(field.Index).Set(value)
		}
	}
	e.setSource(name, Source{Origin: rule})
	return merged
}

// judgeTargets adds the statuses of the policies whose decoders set [Object.Targets].
func (m *merger) judgeTargets() {
	for _, o := range m.Objects {
		for i, ref := range o.Targets {
			if m.Name == (Name{o.Namespace, ref.Name}) {
				m.statuses = append(m.statuses, Status{Origin: o.Origin, Ref: i, Service: m.Name, Acceptance: m.judge(o, TargetNotFound)})
			}
		}
	}
}

// withDefaults returns the accepted references to the service together with the defaults, in order of precedence.
func (m *merger) withDefaults(own []policyTarget) []policyTarget {
	all := slices.Clone(own)
	for _, o := range m.Defaults {
		if o.Policy != nil && m.Service != nil {
			all = append(all, policyTarget{Object: o, status: &Status{}})
		}
	}
	precedence.Sort(all, func(t policyTarget) precedence.Level { return t.Default.Level() })
	return all
}

// HasOwnSection reports whether a section comes from a policy of the service, and not from a default of the federation.
func (e Effective) HasOwnSection() bool {
	for _, source := range e.Sources {
		if source.Namespace != "" {
			return true
		}
	}
	return false
}
