package ingress

import (
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// This file has the further readings of a request on a Gateway that preserves its spelling. A backend may take an escaped
// slash or backslash for a slash, several slashes for one, and an underscore in the name of a header for a hyphen.

const (
	// EscapedSlash is a regular expression for the escapes that Envoy otherwise decodes and redirects.
	EscapedSlash = `%2[Ff]|%5[Cc]`
	// HiddenDotSegment is a regular expression for the paths in which decoding those uncovers a dot segment, such as
	// /open/..%2Fadmin. They are refused on every rule.
	HiddenDotSegment = `.*(?:/|` + EscapedSlash + `)(?:\.|%2[Ee]){1,2}(?:(?:[/;]|` + EscapedSlash + `).*)?`

	// anySlashes is what a backend may read as one slash.
	anySlashes = `(?:` + parameters + `(?:/|` + EscapedSlash + `))+`
	// anyAuthority is the start of a path that a parser of URLs reads as a host.
	anyAuthority = `(?://+[^/]*)?`
	// maxAliases limits the routes that the headers of one match add to a proxy.
	maxAliases = 32
)

var hiddenDotSegment = regexp.MustCompile(`^(?:` + HiddenDotSegment + `)$`)

// SlashesMatter reports whether a backend may read a path with other slashes as one of the rule.
func (r *Rule) SlashesMatter() bool {
	m := &r.Match
	return r.Edge.Preserves().Slashes() && (m.Path != "" || m.GRPCService != "" || m.GRPCMethod != "")
}

func hasHyphen(h traffic.ValueMatch) bool { return strings.Contains(h.Name, "-") }

func (r *Rule) underscoresMatter() bool {
	return r.Edge.Preserves().HeadersWithUnderscores && slices.ContainsFunc(r.Match.Headers, hasHyphen)
}

// withAliases returns the readings of a match in which the name of some header has an underscore for a hyphen. If they
// would be too many, one reading ignores those headers.
func withAliases(m traffic.Match) (all []Reading) {
	headers := m.Headers
	m.Headers = slices.Clip(slices.DeleteFunc(slices.Clone(headers), hasHyphen))
	for _, h := range headers {
		names := []string{h.Name}
		for i := range len(h.Name) {
			if h.Name[i] != '-' {
				continue
			}
			for _, name := range names {
				names = append(names, name[:i]+"_"+name[i+1:])
			}
			if len(all)+len(names) > maxAliases {
				return []Reading{{Match: m}}
			}
		}
		for _, h.Name = range names[1:] {
			alias := m
			alias.Headers = append([]traffic.ValueMatch{h}, m.Headers...)
			all = append(all, Reading{Match: alias})
		}
	}
	return all
}
