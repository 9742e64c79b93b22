package istio

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/automaton"
	"github.com/federator/federator/internal/lists"
)

// This file divides hosts and rules where a gateway's policies tell their requests apart. It only makes the result more exact:
// edgerules.go finds the policies of each rule from the requests that the rule really gets.

// maxPieces limits the entries into which one is divided.
const maxPieces = 200

// splitHosts gives each host name of a policy the table of the wildcard that serves it, and returns all names.
func (e *edge) splitHosts(l *listener, names []string, hosts map[string][]binding, tables map[string][]entry) []string {
	for _, t := range e.routed {
		for _, con := range t.constraints {
			if con.key != "hosts" || !e.spend(len(con.values)*len(names)) {
				continue
			}
			for _, value := range con.values {
				name, _, _ := strings.Cut(strings.ToLower(value), ":")
				wide := narrowestCover(names, name)
				if traffic.IsHostname(name) && wide != "" && wide != name && name != l.host && covers(l.host, name) {
					names = append(names, name)
					hosts[name] = hosts[wide]
					tables[name] = tables[wide]
				}
			}
		}
	}
	return names
}

// splitTable puts before each entry those of its parts that a policy names.
func (e *edge) splitTable(h virtualHost, table []entry) []entry {
	isRelevant := func(t routedAlternative) bool { return t.tests != nil && h.meets(t.alternative) != noneMeets }
	var all []entry
	for _, whole := range withPatterns(table) {
		pieces := []entry{whole}
		for _, t := range e.routed {
			if !isRelevant(t) {
				continue
			}
			if finer := e.splitAll(pieces, t.tests); len(finer) <= maxPieces {
				pieces = finer
			}
		}
		all = append(all, pieces...)
	}
	if len(all) == len(table) && !slices.ContainsFunc(table, entry.needsPattern) {
		return table
	}
	return all
}

// splitAll divides entries so that the requests of each either pass all tests, or do not.
func (e *edge) splitAll(entries []entry, tests []requestTest) (pieces []entry) {
	if len(tests) == 0 {
		return entries
	}
	for _, whole := range entries {
		if len(pieces) > maxPieces || !e.spend(len(pieces)*len(tests[0].values)) {
			pieces = append(pieces, whole)
			continue
		}
		named, rest := e.splitByValues(whole, tests[0])
		if tests[0].negated {
			rest = e.splitAll(rest, tests[1:])
		} else {
			named = e.splitAll(named, tests[1:])
		}
		for _, piece := range slices.Concat(named, rest) {
			isEqual := func(other entry) bool {
				return other.uri.expression() == piece.uri.expression() && slices.Equal(other.conditions, piece.conditions)
			}
			if !slices.ContainsFunc(pieces, isEqual) {
				pieces = append(pieces, piece)
			}
		}
	}
	return pieces
}

// splitByValues returns the parts of an entry that have a value of the test, and the entry if it has other requests too.
func (e *edge) splitByValues(whole entry, test requestTest) (named, rest []entry) {
	add := func(uri stringMatch, more ...condition) {
		m := *whole.match
		m.uri = uri
		m.conditions = slices.Concat(m.conditions, more)
		if ours := withConditions(plainPath(uri), m.conditions); ours.IsValid(traffic.HTTPRoute) {
			named = append(named, entry{&m, whole.copyOfRule()})
		}
	}
	own := slices.IndexFunc(whole.conditions, func(cond condition) bool { return cond.attribute == test.attribute })
	for _, value := range test.values {
		switch {
		case test.isOnPath() && e.includes(value, whole.uri), own >= 0 && value.accepts(whole.conditions[own].value):
			return []entry{whole}, nil
		case test.isOnPath() && !whole.replacesPrefix():
			for _, uri := range e.commonPaths(whole.uri, value) {
				add(uri)
			}
		case !test.isOnPath() && own < 0:
			add(whole.uri, condition{test.attribute, value})
		}
	}
	return named, []entry{whole}
}

// copyOfRule returns a rule for some of the entry's requests. It is a copy, so that a proof keeps them apart from the others.
func (e entry) copyOfRule() *httpRule {
	rule := *e.rule
	rule.original = cmp.Or(e.rule.original, e.rule)
	if e.uri.kind != prefixMatch {
		rule.replacesWholePath = true
	} else if !rule.replacesWholePath && !e.replacesPrefix() {
		rule.newPath = "" // which equals the prefix
	}
	return &rule
}

// findPath returns a path that all of some matches accept, and none of some others. It is empty if the search has given up.
func (c *conversion) findPath(all, none []stringMatch) (path string, exists bool) {
	expressions := func(matches []stringMatch) []string {
		return lists.Map(matches, stringMatch.expression)
	}
	c.searcher.Budget = maxSteps - c.steps
	path, exists = c.searcher.Find(automaton.RawPath, append(expressions(all), "/.*"), expressions(none))
	c.steps = maxSteps - c.searcher.Budget
	return path, exists
}

func (c *conversion) includes(wide, narrow stringMatch) bool {
	_, hasOthers := c.findPath([]stringMatch{narrow}, []stringMatch{wide})
	return !hasOthers
}

// commonPaths returns matches for paths that both a rule and a policy name. It may miss some, because RE2 has no intersection.
func (c *conversion) commonPaths(ofRule, ofPolicy stringMatch) (common []stringMatch) {
	both := []stringMatch{ofRule, ofPolicy}
	if _, overlap := c.findPath(both, nil); !overlap {
		return nil
	}
	if c.includes(ofRule, ofPolicy) {
		return []stringMatch{ofPolicy}
	}
	// One is often a prefix, and the other a suffix.
	for i, start := range both {
		_, end, isOpen := strings.Cut(both[1-i].expression(), ".*")
		joined := regexOf(regexp.QuoteMeta(start.value) + ".*" + end)
		if start.kind == prefixMatch && isOpen && joined.kind == regexMatch && c.includes(ofRule, joined) && c.includes(ofPolicy, joined) {
			common = append(common, joined)
		}
	}
	// A few single paths may remain, such as /api/health for /api/* and */health.
	const most = 4
	withSingles := slices.Clone(common)
	for range most {
		path, exists := c.findPath(both, withSingles)
		if !exists {
			return withSingles
		}
		withSingles = append(withSingles, stringMatch{kind: exactMatch, value: path})
	}
	return common
}
