package istio

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/federator/federator/ingress/edgepolicy"
)

// This file converts the rewrites that need a regular expression. Only a gateway has those.

// needsPattern reports whether the entry replaces a prefix other than by whole segments.
func (e entry) needsPattern() bool {
	return e.replacesPrefix() && (e.uri.ignoreCase || !strings.HasSuffix(e.uri.value, "/") || !strings.HasSuffix(e.rule.newPath, "/"))
}

// withPatterns returns a table whose rules replace their prefixes by patterns, which work with any match.
func withPatterns(table []entry) (all []entry) {
	for _, e := range table {
		pattern := &edgepolicy.Rewrite{Pattern: strings.TrimSuffix(e.uri.expression(), ".*") + "(.*)", Substitution: e.rule.newPath + "$1"}
		if e.replacesPrefix() && e.rule.redirect == nil && pattern.Validate() == nil {
			e.rule = e.copyOfRule()
			e.rule.newPath = ""
			e.rule.pattern = pattern
		}
		all = append(all, e)
	}
	return all
}

var istioGroup = regexp.MustCompile(`\\([1-9])`)

// readPattern converts uriRegexRewrite, or leaves it unread. Istio replaces every occurrence of the expression, and a pattern
// replaces the whole path. So the expression must occur only at the start of the rule's paths.
func (c *conversion) readPattern(r *httpRule, n *node) *edgepolicy.Rewrite {
	if n == nil {
		return nil
	}
	written := n.get("rewrite").text()
	pattern := &edgepolicy.Rewrite{Pattern: n.get("match").text(), Substitution: istioGroup.ReplaceAllString(written, "$$$1")}
	if pattern.Validate() == nil && !strings.Contains(written, "$") && r.newPath == "" {
		parsed, _ := syntax.Parse(pattern.Pattern, syntax.Perl) // it is valid
		isAnchored := parsed.Op == syntax.OpConcat && parsed.Sub[0].Op == syntax.OpBeginText
		switch {
		case reachesEnd(parsed) && (isAnchored || c.startsPaths(pattern.Pattern, r.matches)):
			return pattern
		case isAnchored && parsed.MaxCap() < 9:
			pattern.Pattern = "(?:" + pattern.Pattern + ")(.*)"
			pattern.Substitution += fmt.Sprint("$", parsed.MaxCap()+1)
			if pattern.Validate() == nil {
				return pattern
			}
		}
	}
	n.refuse("a match that starts with ^, and a rewrite that starts with a slash and has no query")
	return nil
}

// startsPaths reports whether an expression that reaches the end of a path matches all of each path in which it occurs.
func (c *conversion) startsPaths(expression string, matches []*match) bool {
	for _, m := range matches {
		if _, occursLater := c.findPath([]stringMatch{m.uri, regexOf(".+(?:" + expression + ")")}, []stringMatch{regexOf(expression)}); occursLater {
			return false
		}
	}
	return true
}

// reachesEnd reports whether an expression ends with $, or takes all that follows.
func reachesEnd(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpConcat, syntax.OpCapture:
		return reachesEnd(re.Sub[len(re.Sub)-1])
	case syntax.OpStar, syntax.OpPlus:
		return re.Sub[0].Op == syntax.OpAnyCharNotNL && re.Flags&syntax.NonGreedy == 0
	}
	return re.Op == syntax.OpEndText
}
