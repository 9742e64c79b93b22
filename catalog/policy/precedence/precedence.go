// Package precedence has the one rule by which the defaults of the federation combine with narrower policies:
//
//	The narrowest policy decides, and allow rules add up. Nothing lifts a deny rule, or loosens a final policy.
//
// [Sort] applies it to settings, of which one policy wins: mTLS, telemetry, and each section of a traffic policy.
// [AllowLists] applies it to the rules of access and egress policies.
package precedence

import (
	"cmp"
	"slices"
)

// Reach says where a default of the federation applies.
type Reach struct {
	// Regions limit the policy to the Envoys and gRPC programs that run there: the servers for mtls and access, the callers
	// for egress and traffic, and both for telemetry. Without them it applies in all regions, also in those that join later.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=63
	Regions []string `json:"regions,omitzero"`
	// ExceptNamespaces are those to which the policy does not apply.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	ExceptNamespaces []string `json:"exceptNamespaces,omitempty"`
	// Final forbids narrower policies to exempt anything from mtls, to allow more than access and egress do, and to replace
	// telemetry and traffic.
	// +optional
	Final bool `json:"final,omitempty"`
}

// Covers reports whether the default applies to a namespace in a region.
func (r *Reach) Covers(region, namespace string) bool {
	return (r.Regions == nil || slices.Contains(r.Regions, region)) && !slices.Contains(r.ExceptNamespaces, namespace)
}

// Level is the rank of a policy. The lowest decides.
type Level int

// The levels.
const (
	Final Level = iota
	Service
	Namespace
	Federation
)

// Level returns that of a default. A nil Reach stands for a policy of a namespace.
func (r *Reach) Level() Level {
	switch {
	case r == nil:
		return Namespace
	case r.Final:
		return Final
	}
	return Federation
}

// Sort puts the policy that decides first. Those of one level keep their order.
func Sort[T any](policies []T, level func(T) Level) {
	slices.SortStableFunc(policies, func(a, b T) int { return cmp.Compare(level(a), level(b)) })
}

// AllowLists returns groups of policies. A call must be allowed by every group, and the allow rules within one add up.
// narrower are such groups of a namespace's own policies, each of which denies by default.
//
// An ordinary default joins each of them, or stands alone if there is none. The final defaults are a group of their own, so
// a narrower policy can only allow less.
func AllowLists[G ~[]T, T any](narrower []G, defaults G, level func(T) Level) (groups []G) {
	var ordinary, final G
	for _, d := range defaults {
		if level(d) == Final {
			final = append(final, d)
		} else {
			ordinary = append(ordinary, d)
		}
	}
	for _, own := range narrower {
		groups = append(groups, slices.Concat(own, ordinary))
	}
	if len(narrower) == 0 && len(ordinary) > 0 {
		groups = append(groups, ordinary)
	}
	if len(final) > 0 {
		groups = append(groups, final)
	}
	return groups
}
