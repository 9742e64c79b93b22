package compile

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/automaton"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// This file compares matches for the analysis of overlaps.

// maxShields limits the earlier rules that one comparison considers.
const maxShields = 16

// unseenPaths returns a regular expression for the texts that Envoy never compares with a rule.
func unseenPaths(p edgepolicy.Preserve) string {
	unseen := `|[^/].*|.*/\.\.?(?:/.*)?|` + ingress.AmbiguousPath
	if !p.RepeatedSlashes {
		unseen += `|.*//.*`
	}
	if p.EscapedSlashes {
		unseen += `|` + ingress.HiddenDotSegment
	} else if p.RepeatedSlashes { // without either, no pattern has these escapes
		unseen += `|.*(?:` + ingress.EscapedSlash + `).*`
	}
	return unseen
}

// stemOf returns a text with which the paths of a match start. Two matches can share a path, in any spelling, only if
// one's stem starts with the other's.
func stemOf(m *traffic.Match) string {
	if isLiteral(m) {
		return ingress.Stem(m.Path)
	}
	expression, err := regexp.Compile(ingress.PathPattern(m))
	if err != nil {
		return ""
	}
	prefix, _ := expression.LiteralPrefix()
	prefix, _, _ = strings.Cut(prefix, "//") // which a backend may read as one slash
	return ingress.Stem(prefix)
}

func isLiteral(m *traffic.Match) bool {
	return m.PathType != traffic.PathRegex && m.GRPCService == "" && m.GRPCMethod == ""
}

// ruleIndex finds the rules of a host by their stems.
type ruleIndex struct {
	rules     []*ingress.Rule
	positions map[*ingress.Rule]int
	byStem    map[string][]int
	// stems are in order.
	stems []string
}

func (a *analysis) newRuleIndex(rules []*ingress.Rule) *ruleIndex {
	index := &ruleIndex{rules: rules, positions: map[*ingress.Rule]int{}, byStem: map[string][]int{}}
	for i, rule := range rules {
		if _, known := a.stems[rule]; !known {
			a.stems[rule] = stemOf(&rule.Match)
		}
		index.positions[rule] = i
		index.byStem[a.stems[rule]] = append(index.byStem[a.stems[rule]], i)
	}
	index.stems = slices.Sorted(maps.Keys(index.byStem))
	return index
}

// related returns, in order, the rules before a position that can share a path with a match of some stem.
func (index *ruleIndex) related(stem string, before int) []*ingress.Rule {
	var positions []int
	for end := range len(stem) {
		positions = append(positions, index.byStem[stem[:end]]...)
	}
	i, _ := slices.BinarySearch(index.stems, stem)
	for ; i < len(index.stems) && strings.HasPrefix(index.stems[i], stem); i++ {
		positions = append(positions, index.byStem[index.stems[i]]...)
	}
	positions = slices.DeleteFunc(positions, func(position int) bool { return position >= before })
	slices.Sort(positions)
	return lists.Map(positions, func(position int) *ingress.Rule { return index.rules[position] })
}

// rewriteOf returns the rewrite of a rule, or of its first backend that has one. It is nil unless a filter or a policy
// rewrites its requests.
func rewriteOf(rule *ingress.Rule) *traffic.Rewrite {
	rewrite := rule.Filters.Rewrite
	for _, b := range rule.Backends {
		rewrite = cmp.Or(rewrite, b.Filters.Rewrite)
	}
	if rewrite == nil && rule.Edge.PathRewrite() != nil {
		return &traffic.Rewrite{}
	}
	return rewrite
}

// asSent returns a match for the requests that a rule's backends get.
func (a *analysis) asSent(rule *ingress.Rule) traffic.Match {
	m := rule.Match
	switch rewrite := rewriteOf(rule); {
	case rule.Edge.PathRewrite() != nil:
		m.PathType = traffic.PathRegex
		m.Path = a.rewrittenBy(rule).paths
	case !rewrite.ChangesPath():
	case rewrite.FullPath != nil:
		m.PathType = traffic.PathExact
		m.Path = ingress.DecodeUnreserved(*rewrite.FullPath)
	default:
		m.Path = ingress.DecodeUnreserved(strings.TrimRight(*rewrite.Prefix, "/"))
	}
	return m
}

// valuesDiffer reports whether no single value of some header or query parameter meets two matches. A request can
// still meet both by repeating it.
func (a *analysis) valuesDiffer(first, second *traffic.Match) bool {
	pattern := func(v traffic.ValueMatch) string {
		if v.Regex {
			return v.Value
		}
		return regexp.QuoteMeta(v.Value)
	}
	differ := func(these, those []traffic.ValueMatch) bool {
		return slices.ContainsFunc(these, func(x traffic.ValueMatch) bool {
			return slices.ContainsFunc(those, func(y traffic.ValueMatch) bool {
				if x.Name != y.Name || !x.Regex && !y.Regex {
					return x.Name == y.Name && x.Value != y.Value
				}
				_, exists := a.Find(automaton.Value, []string{pattern(x), pattern(y)}, nil)
				return !exists
			})
		})
	}
	return differ(first.Headers, second.Headers) || differ(first.Query, second.Query)
}

// impliedBy reports whether a request meets all conditions of a match, apart from its path, if it meets two others.
func impliedBy(m, first, second *traffic.Match) bool {
	within := func(conditions, these, those []traffic.ValueMatch) bool {
		isNew := func(v traffic.ValueMatch) bool { return !slices.Contains(these, v) && !slices.Contains(those, v) }
		return !slices.ContainsFunc(conditions, isNew)
	}
	return (m.Method == "" || m.Method == cmp.Or(first.Method, second.Method)) &&
		within(m.Headers, first.Headers, second.Headers) && within(m.Query, first.Query, second.Query)
}

func (a *analysis) loosePattern(m *traffic.Match) string {
	exact := ingress.PathPattern(m)
	if a.loose[exact] == "" {
		a.loose[exact] = ingress.LoosePathPattern(m, a.gateway.Edge.Preserve.Slashes())
		a.Budget -= len(a.loose[exact])
	}
	return a.loose[exact]
}

// commonPath returns the path of a request that the taker gets, that no shield gets first, and that a backend may read
// as one of the claimed requests. The path is empty if the search had to give up.
func (a *analysis) commonPath(taker, claimed *traffic.Match, shields []*ingress.Rule) (path string, exists bool) {
	if taker.Method != "" && claimed.Method != "" && taker.Method != claimed.Method {
		return "", false
	}
	// Most matches are plain paths, and of two that overlap, one takes the longer path.
	isPlain := func(m *traffic.Match) bool { return isLiteral(m) && ingress.Stem(m.Path) == m.Path }
	takes := func(m *traffic.Match, path string) bool {
		return path == m.Path || m.PathType == traffic.PathPrefix && strings.HasPrefix(path, m.Path+"/")
	}
	if isPlain(taker) && isPlain(claimed) {
		path = max(taker.Path, claimed.Path, "/")
		if !takes(taker, path) || !takes(claimed, path) {
			return "", false
		}
	}
	var shielded []string
	for _, shield := range shields {
		a.Budget -= comparisonCost
		switch stem := a.stems[shield]; {
		case len(shielded) == maxShields || !impliedBy(&shield.Match, taker, claimed):
		case isLiteral(taker) && !strings.HasPrefix(stem, ingress.Stem(taker.Path)) && !strings.HasPrefix(taker.Path, stem):
		case shield.Refuses(): // also its other readings
			shielded = append(shielded, a.loosePattern(&shield.Match))
		default:
			shielded = append(shielded, ingress.PathPattern(&shield.Match))
		}
	}
	if path != "" && !slices.ContainsFunc(shielded, func(pattern string) bool { return a.Matches(pattern, path) }) {
		return path, true
	}
	unseen := append(shielded, unseenPaths(a.gateway.Edge.Preserve))
	return a.Find(automaton.Path, []string{ingress.PathPattern(taker), a.loosePattern(claimed)}, unseen)
}
