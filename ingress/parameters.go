package ingress

import (
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Servlet containers ignore each segment of a path from its first semicolon on, and other servers do not. A gateway
// answers 400 where that difference could lead a request past a rule.

// AmbiguousPath is a regular expression for the paths with parameters on a dot segment, or on an empty segment that
// is not the last. Envoy's normalisation leaves some of them, such as /open/%2e%2e;/admin.
const AmbiguousPath = `.*/(\.\.?;|;[^/]*/).*`

// AmbiguousPrefixes returns how the paths start that only their parameters keep from matching a protected rule. For
// /api/admin these are "/api;" and "/api/admin;". They are refused unless this rule or an earlier one matches.
func (r *Rule) AmbiguousPrefixes() (prefixes []string) {
	if !r.Refuses() {
		return nil
	}
	path := r.Match.Path
	if r.Match.PathType == traffic.PathRegex {
		path = literalPrefix(path)
	}
	path = strings.TrimSuffix(path, "/")
	for end := 1; end <= len(path) && len(prefixes) < MaxAmbiguousPrefixes; end++ {
		if end == len(path) || path[end] == '/' {
			prefixes = append(prefixes, path[:end]+";")
		}
	}
	return prefixes
}

// MaxAmbiguousPrefixes limits the routes that one match adds to a proxy.
const MaxAmbiguousPrefixes = 8
