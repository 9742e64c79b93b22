package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Overruled returns a warning for each caller that a rule of a policy allows, and of whose calls the final defaults allow none in
// one of the regions. A rule that only allows more than they do gets none, because that is how a policy accepts all they allow.
func (s *Set) Overruled(o *Object, regions []string, trustDomain string) (warnings []traffic.Condition) {
	if s == nil || len(s.defaults) == 0 || o.Kind == MTLSPolicy || o.Default != nil && o.Default.Final {
		return nil
	}
	for i, rule := range o.Policy.Allow {
		callers := rule.Callers
		if callers == nil {
			callers = []Caller{""}
		}
		for _, caller := range callers {
			for _, region := range regions {
				by := s.finalRefusal(&rule, caller, Scope{Region: region, Service: traffic.Name{Namespace: o.Namespace}}, trustDomain)
				if by == nil || !o.AppliesIn(region) {
					continue
				}
				whom := ""
				if caller != "" {
					whom = " for the caller " + string(caller)
				}
				warnings = append(warnings, traffic.Condition{Reason: traffic.Conflicted, Message: fmt.Sprintf(
					"allow[%d] has no effect%s in region %s, because %s is final and allows none of those calls", i, whom, region, by.Origin)})
				break
			}
		}
	}
	return warnings
}

// finalRefusal returns a final default that denies all calls that a rule allows to a caller, or nil. The empty caller is anybody.
func (s *Set) finalRefusal(rule *Rule, caller Caller, scope Scope, trustDomain string) (by *Object) {
	for _, d := range s.defaultsOf(scope, false) {
		if !d.Default.Final || !d.restricts() {
			continue
		}
		if slices.ContainsFunc(d.Policy.Allow, func(final Rule) bool {
			return final.mayAllow(caller, trustDomain) && mayShare(final.Ports, rule.Ports) && mayShare(final.Methods, rule.Methods) &&
				pathsMayOverlap(final.allPaths(), rule.allPaths())
		}) {
			return nil
		}
		by = d
	}
	return by
}

// mayAllow reports whether the rule matches any workload that a caller stands for.
func (r *Rule) mayAllow(caller Caller, trustDomain string) bool {
	if caller == "" {
		return true
	}
	// Without a trust domain, a SPIFFE ID can be compared with the short form of a caller only by its path.
	path := func(c Caller) string {
		if _, rest, found := strings.Cut(c.ID(trustDomain), "/ns/"); found && trustDomain == "" {
			return rest
		}
		return c.ID(trustDomain)
	}
	overlaps := func(c Caller) bool { return Includes(path(c), path(caller)) || Includes(path(caller), path(c)) }
	excludes := func(c Caller) bool { return Includes(path(c), path(caller)) }
	return (r.Callers == nil || slices.ContainsFunc(r.Callers, overlaps)) && !slices.ContainsFunc(r.ExceptCallers, excludes)
}

// mayShare reports whether two conditions can both hold. One that is nil always holds.
func mayShare[T comparable](a, b []T) bool {
	return a == nil || b == nil || slices.ContainsFunc(a, func(value T) bool { return slices.Contains(b, value) })
}

// pathsMayOverlap compares the patterns up to their first wildcard, so it errs only towards true.
func pathsMayOverlap(a, b []string) bool {
	fixed := func(pattern string) string {
		prefix, _, _ := strings.Cut(pattern, "*")
		return strings.ToLower(strings.TrimRight(prefix, "/{"))
	}
	return a == nil || b == nil || slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool {
			return strings.HasPrefix(fixed(x), fixed(y)) || strings.HasPrefix(fixed(y), fixed(x))
		})
	})
}
