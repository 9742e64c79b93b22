package traffic

import (
	"slices"

	"github.com/federator/federator/internal/policy/precedence"
)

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
