package edgepolicy

import (
	"regexp"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

const maxSubstitution = 1024

var (
	groupReference = regexp.MustCompile(`\$[1-9]`)
	substitution   = regexp.MustCompile(`^/([-\w/.~!&'()*+,=:@]|%[0-9a-fA-F]{2}|\$[1-9])*$`)
	// otherSegments finds what a backend may read as a different list of segments.
	otherSegments = regexp.MustCompile(`//|/\.\.?(/|$)|(?i)%(2[ef]|5c)`)
)

// Anchored returns the pattern for a matcher that would also accept a part of the path.
func (r *Rewrite) Anchored() string { return "^(?:" + r.Pattern + ")$" }

// Parts returns the numbers of the groups in the substitution, and the texts before, between and after them.
func (r *Rewrite) Parts() (texts []string, groups []int) {
	for _, reference := range groupReference.FindAllString(r.Substitution, -1) {
		groups = append(groups, int(reference[1]-'0'))
	}
	return groupReference.Split(r.Substitution, -1), groups
}

// Apply returns a path, with its query, after a valid rewrite.
func (r *Rewrite) Apply(target string) string {
	path, _, _ := strings.Cut(target, "?")
	groups := regexp.MustCompile(r.Anchored()).FindStringSubmatch(path)
	if groups == nil {
		return target
	}
	expand := func(reference string) string { return groups[reference[1]-'0'] }
	return groupReference.ReplaceAllStringFunc(r.Substitution, expand) + target[len(path):]
}

// Validate returns what is wrong with a rewrite, which may be nil.
func (r *Rewrite) Validate() []error {
	if r == nil {
		return nil
	}
	var c checker
	var expression *regexp.Regexp
	err := traffic.ValidateRegex(strings.TrimPrefix(r.Pattern, "(?i)"))
	if err == nil {
		expression, err = regexp.Compile(r.Anchored())
	}
	if err != nil {
		c.add("rewrite.pattern", "%v", err)
		return c
	}
	if len(r.Substitution) > maxSubstitution || !substitution.MatchString(r.Substitution) || otherSegments.MatchString(r.Substitution) {
		c.add("rewrite.substitution", "expected a path such as /v2/$1, without a query, a dot segment or a repeated slash, found %.100q",
			r.Substitution)
		return c
	}
	_, groups := r.Parts()
	used := map[int]bool{}
	for _, group := range groups {
		if group > expression.NumSubexp() {
			c.add("rewrite.substitution", "the pattern has no group $%d", group)
			break
		}
		// A repeated group would let a short request grow to many times its size.
		if used[group] {
			c.add("rewrite.substitution", "expected each of the pattern's %d groups at most once, found $%d", expression.NumSubexp(), group)
			break
		}
		used[group] = true
	}
	return c
}
