package ingress

import (
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// Step is one comparison of a request to a host. Exactly one field is set.
type Step struct {
	// Rule takes the requests that it matches.
	Rule *Rule
	// Prefix starts paths that are refused; see [Rule.AmbiguousPrefixes].
	Prefix string
	// Misread is a rule whose [Rule.OtherReadings] are refused.
	Misread *Rule
	// HiddenDots refuses the paths of [HiddenDotSegment].
	HiddenDots bool
}

// Steps returns the rules of a host, together with the refusals of the requests that could get past one of them.
//
// The other readings of a rule are refused as late as possible: before the first rule that could take such a request
// and has other restrictions. So a route can list several spellings of a path.
func Steps(rules []*Rule) []Step {
	steps := make([]Step, 0, len(rules))
	if len(rules) > 0 && rules[0].Edge.Preserves().Slashes() {
		steps = append(steps, Step{HiddenDots: true})
	}
	refused := map[string]bool{}
	var pending []*Rule
	for _, rule := range rules {
		pending = slices.DeleteFunc(pending, func(earlier *Rule) bool {
			due := !sameRestrictions(earlier, rule) && mayShareAPath(earlier, rule)
			if due {
				steps = append(steps, Step{Misread: earlier})
			}
			return due
		})
		steps = append(steps, Step{Rule: rule})
		for _, prefix := range rule.AmbiguousPrefixes() {
			if !refused[prefix] {
				refused[prefix] = true
				steps = append(steps, Step{Prefix: prefix})
			}
		}
		if rule.hasOtherReadings() {
			pending = append(pending, rule)
		}
	}
	return steps
}

// Refuses reports whether the step answers a request with status 400.
func (s Step) Refuses(request traffic.Request) bool {
	if s.HiddenDots {
		path, _, _ := strings.Cut(request.Path, "?")
		return hiddenDotSegment.MatchString(path)
	}
	if s.Misread != nil {
		return slices.ContainsFunc(s.Misread.OtherReadings(), func(r Reading) bool { return r.Applies(request) })
	}
	return s.Prefix != "" && strings.HasPrefix(request.Path, s.Prefix)
}

func mayShareAPath(a, b *Rule) bool {
	if a.Match.PathType == traffic.PathRegex || b.Match.PathType == traffic.PathRegex {
		return true
	}
	first, second := Stem(a.Match.Path), Stem(b.Match.Path)
	return strings.HasPrefix(first, second) || strings.HasPrefix(second, first)
}

func sameRestrictions(a, b *Rule) bool {
	if a.Failure != "" || b.Failure != "" {
		return a.Failure == b.Failure
	}
	return a.Edge == b.Edge || a.Edge != nil && b.Edge != nil && samePolicies(a.Edge, b.Edge)
}

func samePolicies(a, b *edgepolicy.Effective) bool {
	return slices.Equal(a.Claims, b.Claims) && slices.Equal(a.Keys, b.Keys) && slices.Equal(a.Addresses, b.Addresses) &&
		slices.Equal(a.Limits, b.Limits) && a.MaxBodyBytes == b.MaxBodyBytes && a.Processor == b.Processor &&
		slices.EqualFunc(a.Enforced(), b.Enforced(), (*edgepolicy.Resolved).SameCheck)
}

// Refuses reports whether the gateway may refuse some of the rule's requests.
func (r *Rule) Refuses() bool { return r.Failure != "" || r.Edge.Restricts() }

// Caches reports whether the cache can serve the rule. It knows a response only by its URL, so it would mix up rules that
// differ in their headers. It also calls the backend by itself, without the rule's filters.
func (r *Rule) Caches() bool {
	hasFilters := func(b traffic.Backend) bool { return !b.Filters.IsZero() }
	return r.Edge != nil && r.Edge.Cache && len(r.Match.Headers) == 0 && r.Filters.IsZero() && !slices.ContainsFunc(r.Backends, hasFilters)
}
