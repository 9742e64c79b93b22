package access

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/persistent"
)

// maxInvalid limits the reason for which a policy is invalid, in characters.
const maxInvalid = 500

// Object is a decoded policy. It is never changed.
type Object struct {
	traffic.Origin
	// Policy is valid. For a cluster's MTLSPolicy it allows the callers that the policy lists.
	Policy Policy
	// MTLS is set for a cluster's MTLSPolicy.
	MTLS *StoredMTLS
	// Default is set for the access section of a FederationPolicy.
	Default *precedence.Reach
	// Invalid says what is wrong with the object, which then denies every request to its targets.
	Invalid string
}

// Decode reads a stored object. It cannot fail, because an unreadable policy must still deny.
func Decode(origin traffic.Origin, spec []byte) *Object {
	if origin.Kind == MTLSPolicy {
		return decodeMTLS(origin, spec)
	}
	var stored Stored
	err := unmarshal(origin, spec, &stored)
	invalid := cmp.Or(stored.Invalid, firstProblem(err, stored.Validate()))
	if invalid == "" {
		return &Object{Origin: origin, Policy: stored.Policy}
	}
	return &Object{Origin: origin, Policy: Unusable(stored.Policy, invalid).Policy, Invalid: brief.Characters(invalid, maxInvalid)}
}

func decodeMTLS(origin traffic.Origin, spec []byte) *Object {
	o := &Object{Origin: origin, MTLS: &StoredMTLS{}}
	err := unmarshal(origin, spec, o.MTLS)
	if err != nil {
		o.MTLS = &StoredMTLS{Required: true, ServerIdentities: o.MTLS.ServerIdentities, ServerPorts: o.MTLS.ServerPorts, Removed: o.MTLS.Removed}
	}
	o.Invalid = brief.Characters(cmp.Or(o.MTLS.Invalid, firstProblem(err, (&MTLS{Callers: o.MTLS.Callers}).Validate())), maxInvalid)
	o.Policy = Policy{TargetRefs: []TargetRef{{Kind: "Service", Name: origin.Name}}, DefaultDeny: o.Invalid != ""}
	if o.Invalid == "" && o.MTLS.Required && o.MTLS.Callers != nil {
		o.Policy.Allow = []Rule{{Name: "callers", Callers: o.MTLS.Callers}}
	}
	return o
}

// unmarshal rejects unknown fields, because ignoring a condition would widen an allow rule.
func unmarshal[T any](origin traffic.Origin, spec []byte, into *T) error {
	decoder := json.NewDecoder(bytes.NewReader(spec))
	decoder.DisallowUnknownFields()
	if origin.Cluster == "" {
		return decoder.Decode(into)
	}
	var wrapped traffic.FromCluster[T]
	err := decoder.Decode(&wrapped)
	*into = wrapped.Spec
	return err
}

func firstProblem(decoding error, validation []error) string {
	switch {
	case decoding != nil:
		return "cannot decode the policy: " + decoding.Error()
	case len(validation) > 0:
		return validation[0].Error()
	}
	return ""
}

// Targets reports whether the object governs a service.
func (o *Object) Targets(service traffic.Name) bool {
	if o.Default != nil {
		return !slices.Contains(o.Default.ExceptNamespaces, service.Namespace)
	}
	refs := o.Policy.TargetRefs
	return o.Namespace == service.Namespace && (refs == nil || slices.ContainsFunc(refs, func(t TargetRef) bool { return t.Name == service.Name }))
}

// AppliesIn reports whether the object governs any server in a region.
func (o *Object) AppliesIn(region string) bool {
	return o.Default == nil || o.Default.Covers(region, "")
}

// ProtectsByName reports whether the policy names its services, and is no dry run.
func (o *Object) ProtectsByName() bool { return len(o.Policy.TargetRefs) > 0 && !o.Policy.DryRun }

// restricts reports whether the object makes its layer deny what no allow rule matches.
func (o *Object) restricts() bool { return o.Policy.DefaultDeny || o.Policy.Allow != nil }

// Set holds the objects that are in effect. It is never changed. A nil Set is empty.
type Set struct {
	// The lists are ordered by origin.
	byNamespace persistent.Map[[]*Object]
	defaults    []*Object
}

func compareOrigins(a, b *Object) int { return a.Compare(b.Origin) }

// NewSet returns the set of the objects, or nil if there are none.
func NewSet(objects []*Object) *Set {
	var defaults []*Object
	byNamespace := map[string][]*Object{}
	for _, o := range slices.SortedFunc(slices.Values(objects), compareOrigins) {
		if o.Default != nil {
			defaults = append(defaults, o)
		} else {
			byNamespace[o.Namespace] = append(byNamespace[o.Namespace], o)
		}
	}
	return (*Set)(nil).replacedBy(Set{persistent.Of(byNamespace), defaults})
}

func (s *Set) contents() Set { return *cmp.Or(s, &Set{}) }

// replacedBy returns a set with the given contents. That is s itself if it has them already.
func (s *Set) replacedBy(next Set) *Set {
	switch old := s.contents(); {
	case next.byNamespace.IsEmpty() && len(next.defaults) == 0:
		return nil
	case next.byNamespace == old.byNamespace && slices.Equal(next.defaults, old.defaults):
		return s
	}
	return &next
}

// With returns a set in which an origin has the object o, or none if that is nil. It must not be a default.
func (s *Set) With(origin traffic.Origin, o *Object) *Set {
	next, objects := s.contents(), s.In(origin.Namespace)
	first, found := slices.BinarySearchFunc(objects, origin, (*Object).Compare)
	before, after := objects[:first], objects[first:]
	if found && after[0] == o {
		return s
	}
	if found {
		after = after[1:]
	}
	if o != nil {
		before = append(slices.Clip(before), o)
	}
	if objects = slices.Concat(before, after); len(objects) > 0 {
		next.byNamespace.Set(origin.Namespace, objects)
	} else {
		next.byNamespace.Delete(origin.Namespace)
	}
	return s.replacedBy(next)
}

// WithDefaults returns a set with other defaults.
func (s *Set) WithDefaults(defaults []*Object) *Set {
	return s.replacedBy(Set{s.contents().byNamespace, slices.SortedFunc(slices.Values(defaults), compareOrigins)})
}

// In returns the objects of one namespace, ordered by origin. The caller must not change the slice.
func (s *Set) In(namespace string) []*Object { return s.contents().byNamespace.Get(namespace) }

// All returns the objects other than the defaults, ordered by origin.
func (s *Set) All() []*Object {
	return lists.FlatMap(slices.Sorted(s.contents().byNamespace.Keys()), s.In)
}

// For returns the objects of all sources that govern a service, ordered by origin. The defaults of all regions come last.
func (s *Set) For(service traffic.Name) (objects []*Object) {
	if s == nil {
		return nil
	}
	for _, candidates := range [...][]*Object{s.In(service.Namespace), s.defaults} {
		for _, o := range candidates {
			if o.Targets(service) {
				objects = append(objects, o)
			}
		}
	}
	return objects
}

// ChangedTargets returns the services for which [Set.For] may differ from that of an earlier set. If all is true, a policy of a
// whole namespace or a default has changed, and the list is incomplete.
func (s *Set) ChangedTargets(earlier *Set) (services []traffic.Name, all bool) {
	before, after := earlier.contents(), s.contents()
	sets := map[*Object]int{} // in how many of the two each object is
	for namespace := range after.byNamespace.Changed(before.byNamespace) {
		for _, o := range slices.Concat(earlier.In(namespace), s.In(namespace)) {
			sets[o]++
		}
	}
	for o, n := range sets {
		if n > 1 {
			continue
		}
		all = all || o.Policy.TargetRefs == nil
		for _, target := range o.Policy.TargetRefs {
			services = append(services, traffic.Name{Namespace: o.Namespace, Name: target.Name})
		}
	}
	return services, all || !slices.Equal(before.defaults, after.defaults)
}

// HasDefault reports whether a default of the federation governs a scope, even as a dry run.
func (s *Set) HasDefault(scope Scope) bool { return len(s.defaultsOf(scope, true)) > 0 }

func (s *Set) defaultsOf(scope Scope, withDryRun bool) (found layer) {
	if s == nil {
		return nil
	}
	for _, o := range s.defaults {
		if o.Default.Covers(scope.Region, scope.Service.Namespace) && (withDryRun || !o.Policy.DryRun) {
			found = append(found, o)
		}
	}
	return found
}

// Scope is one port of a service on which a server receives requests.
type Scope struct {
	Service traffic.Name
	Port    Port
	// Region is that of the server.
	Region string
	// Clusters are those that the server may belong to. Their policies apply with the admins'.
	Clusters []string
}

// layer holds the objects whose allow rules add up.
type layer []*Object

// layers returns the layers that govern a scope, that of the admins first.
func (s *Set) layers(scope Scope, withDryRun bool) (layers []layer) {
	objects := s.For(scope.Service)
	for _, cluster := range append([]string{""}, scope.Clusters...) {
		for _, kind := range [...]traffic.Kind{AccessPolicy, MTLSPolicy} {
			l := slices.DeleteFunc(slices.Clone(objects), func(o *Object) bool {
				return o.Cluster != cluster || o.Kind != kind || o.Policy.DryRun && !withDryRun || !o.restricts() && o.Policy.Deny == nil
			})
			if len(l) > 0 {
				layers = append(layers, l)
			}
		}
	}
	defaults := s.defaultsOf(scope, withDryRun)
	if len(defaults) == 0 {
		return layers
	}
	var allowLists, others []layer
	for _, l := range layers {
		if l[0].Kind == AccessPolicy && slices.ContainsFunc(l, (*Object).restricts) {
			allowLists = append(allowLists, l)
		} else {
			others = append(others, l)
		}
	}
	return append(precedence.AllowLists(allowLists, defaults, func(o *Object) precedence.Level { return o.Default.Level() }), others...)
}

// LimitsCallers reports whether an enforced AccessPolicy treats the callers of a service's servers in a
// cluster differently.
func (s *Set) LimitsCallers(service traffic.Name, cluster string) bool {
	return slices.ContainsFunc(s.For(service), func(o *Object) bool {
		applies := o.Default != nil || o.Kind == AccessPolicy && (o.Cluster == "" || o.Cluster == cluster)
		return applies && !o.Policy.DryRun && slices.ContainsFunc(slices.Concat(o.Policy.Allow, o.Policy.Deny), func(r Rule) bool {
			return r.ExceptCallers != nil || r.Callers != nil && !slices.Contains(r.Callers, "*")
		})
	})
}

// Pending is the reason of a cluster's MTLSPolicy whose service cannot use mTLS yet.
const Pending traffic.Reason = "Pending"

// The reasons of warnings.
const (
	// MTLSNotRequired means that a port accepts plaintext, so its servers cannot identify callers.
	MTLSNotRequired traffic.Reason = "MTLSNotRequired"
	// UndeclaredProtocol means that HTTP conditions apply to a port that may not carry HTTP.
	UndeclaredProtocol traffic.Reason = "UndeclaredProtocol"
	// RuleNotApplied means that a rule, or an entry of it, has no effect on a service.
	RuleNotApplied traffic.Reason = "RuleNotApplied"
)

// Status says what became of an AccessPolicy, or of a cluster's MTLSPolicy.
type Status struct {
	Origin traffic.Origin `json:"origin"`
	// Acceptance has the reason Accepted, UnsupportedValue for an invalid policy (which denies),
	// NotAllowed, TargetNotFound if none of its services is exported, or [Pending].
	Acceptance traffic.Condition `json:"acceptance"`
	DryRun     bool              `json:"dryRun,omitempty"`
	// Services are the exported services that the policy governs.
	Services []traffic.Name `json:"services,omitempty"`
	// Warnings say where the policy does not do what it seems to.
	Warnings []traffic.Condition `json:"warnings,omitempty"`
	// OwnNamespace is true for a Kubernetes object that covers its whole namespace, and so has no target to misspell.
	OwnNamespace bool `json:"-"`
}

// MissingTarget describes a service, a namespace or a region that an enforced policy names, and that does not exist. It returns ""
// if there is none.
func (s Status) MissingTarget() string {
	for _, c := range append([]traffic.Condition{s.Acceptance}, s.Warnings...) {
		if c.Reason == traffic.TargetNotFound && !s.DryRun && !s.OwnNamespace {
			return c.Message
		}
	}
	return ""
}
