package access

import (
	"fmt"
	"slices"
)

// DenyingRules names the enforced rules that deny a caller some requests, for when the request is not known. If one of them denies
// every request, it is the only one, and always is true. The caller is a SPIFFE ID, or empty on a plaintext port.
func (s *Set) DenyingRules(scope Scope, caller, trustDomain string) (rules []string, always bool) {
	for _, l := range s.layers(scope, false) {
		var allowsSome, allowsAll bool
		for _, o := range l {
			if o.Invalid != "" {
				return []string{o.Origin.String() + " is invalid"}, true
			}
			for i, rule := range o.Policy.Deny {
				if !rule.matchesPort(scope.Port, true) || !rule.matchesCaller(caller, trustDomain, true) {
					continue
				}
				name := fmt.Sprintf("rule %s of %s", rule.label("deny", i), o.Origin)
				if !rule.hasHTTPConditions() {
					return []string{name}, true
				}
				rules = append(rules, name)
			}
			for _, rule := range o.Policy.Allow {
				if rule.matchesPort(scope.Port, false) && rule.matchesCaller(caller, trustDomain, false) {
					allowsSome = true
					allowsAll = allowsAll || !rule.hasHTTPConditions()
				}
			}
		}
		switch i := slices.IndexFunc(l, (*Object).restricts); {
		case i < 0 || allowsAll:
		case allowsSome:
			rules = append(rules, fmt.Sprintf("no allow rule of %s matches the method or path", l[i].Origin))
		default:
			return []string{fmt.Sprintf("no allow rule of %s matches the caller", l[i].Origin)}, true
		}
	}
	return rules, false
}

// label returns the name of the rule at an index of a field, such as "deny[1] (admin)".
func (r *Rule) label(field string, index int) string {
	if r.Name == "" {
		return fmt.Sprintf("%s[%d]", field, index)
	}
	return fmt.Sprintf("%s[%d] (%s)", field, index, r.Name)
}
