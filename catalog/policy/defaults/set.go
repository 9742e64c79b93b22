package defaults

import (
	"slices"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Set holds the policies that are in effect. It is never changed. A nil Set is empty.
type Set struct {
	all []*Object
	// byNamespace has the FederationPolicies under "".
	byNamespace map[string][]*Object
	anyStrict   bool
}

// NewSet returns the set of the objects, or nil if there are none.
func NewSet(objects []*Object) *Set {
	if len(objects) == 0 {
		return nil
	}
	s := &Set{all: slices.Clone(objects), byNamespace: map[string][]*Object{}}
	slices.SortFunc(s.all, func(a, b *Object) int { return a.Compare(b.Origin) })
	for _, o := range s.all {
		s.byNamespace[o.Namespace] = append(s.byNamespace[o.Namespace], o)
		s.anyStrict = s.anyStrict || o.MTLS != nil && o.MTLS.Mode == Strict
	}
	return s
}

// All returns the objects, ordered by origin. The caller must not change the slice.
func (s *Set) All() []*Object {
	if s == nil {
		return nil
	}
	return s.all
}

// Federation is [Set.All] for the FederationPolicies.
func (s *Set) Federation() []*Object {
	if s == nil {
		return nil
	}
	return s.byNamespace[""]
}

// Access returns the access sections of all regions.
func (s *Set) Access() (sections []*access.Object) {
	for _, o := range s.Federation() {
		if o.Access != nil {
			sections = append(sections, o.Access)
		}
	}
	return sections
}

// Traffic returns the traffic and telemetry sections for the services of a namespace, as the clients in a region get them.
func (s *Set) Traffic(region, namespace string) (sections []*traffic.Object) {
	for _, o := range s.Federation() {
		if o.Traffic != nil && o.Covers(region, namespace) {
			sections = append(sections, o.Traffic)
		}
	}
	return sections
}

// SameTraffic reports whether [Set.Traffic] returns the same objects for both sets.
func (s *Set) SameTraffic(other *Set) bool {
	having := func(set *Set) []*Object {
		return slices.DeleteFunc(slices.Clone(set.Federation()), func(o *Object) bool { return o.Traffic == nil })
	}
	return s == other || slices.Equal(having(s), having(other))
}
