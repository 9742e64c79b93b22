package compile

import (
	"reflect"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/automaton"
	"github.com/federator/federator/ingress/edgepolicy"
)

// This file finds the paths that a backend can get from the rewrite of an edge policy.

// marker stands for the start or the end of a group. No path has it.
const marker = "#"

// rewritten describes the results of one rule's rewrite.
type rewritten struct {
	// paths is a regular expression that matches at least all of them.
	paths string
	// escapes is true if a result may have a dot segment, an empty segment or an escape that the request did not have. Envoy
	// does not normalize it again, so the backend may read it as any path. For example, /pub(.*) to /static/$1 turns
	// /pub../admin into /static/../admin.
	escapes bool
	// keepsApart is true if it only replaces a fixed prefix of every path, so that different paths stay different.
	keepsApart bool
}

// ordinaryStart matches the texts that complete neither a dot segment nor an escape, whatever comes before them.
var ordinaryStart = regexp.MustCompile(`^[-_.][A-Za-z0-9]`)

var prefixPattern = regexp.MustCompile(`^([-/\w]|\\\.)*\(\.\*\)$`)

// examineExemptRewrite also considers the policies from which a rule is exempt, those of the Gateway among them. An exemption
// opens what the rewrite names, such as /static for /static/$1. It does not excuse leaving that, or reaching a protected rule in it.
func (a *analysis) examineExemptRewrite(taker *ingress.Rule, host *ingress.Host) {
	rewrite := taker.Edge.PathRewrite()
	texts, groups := rewrite.Parts()
	if groups == nil || taker.Failure != "" || a.Budget < 0 {
		return
	}
	own := guardsOf(taker.Edge)
	for _, guarded := range host.Rules {
		a.Budget -= comparisonCost
		if !sharesBackend(taker, guarded) {
			continue
		}
		lost := slices.DeleteFunc(guardsOf(guarded.Edge), func(g guard) bool { return slices.ContainsFunc(own, g.equals) })
		if len(lost) == 0 || a.Budget < 0 {
			continue
		}
		result, claimed := a.rewrittenBy(taker), a.asSent(guarded)
		a.Budget -= len(claimed.Path)
		isInside := claimed.PathType == traffic.PathRegex && stemOf(&claimed) == "" ||
			strings.HasPrefix(stemOf(&claimed), strings.TrimSuffix(ingress.Stem(texts[0]), "/"))
		staysApart := result.keepsApart && reflect.DeepEqual(rewrite, guarded.Edge.PathRewrite())
		if result.escapes || isInside && !staysApart {
			a.examineRewrite(taker, guarded, lost[0].policy)
		}
	}
}

func (a *analysis) rewrittenBy(rule *ingress.Rule) rewritten {
	if known, found := a.rewrites[rule]; found {
		return known
	}
	rewrite := rule.Edge.PathRewrite()
	texts, groups := rewrite.Parts()
	literal := func(text string) string { return regexp.QuoteMeta(ingress.DecodeUnreserved(text)) }
	result := rewritten{paths: literal(texts[0])}
	for i, number := range groups {
		g := groupOf(rewrite, number)
		result.paths += "(?:" + g.values + ")" + literal(texts[i+1])
		result.escapes = result.escapes || a.startEscapes(texts[i], g) || a.endEscapes(g, texts[i+1])
	}
	matched := ingress.PathPattern(&rule.Match)
	if _, keepsSome := a.Find(automaton.Path, []string{matched}, []string{rewrite.Pattern}); keepsSome {
		result.paths += "|(?:" + matched + ")"
	} else {
		result.keepsApart = len(groups) == 1 && prefixPattern.MatchString(rewrite.Pattern)
	}
	a.rewrites[rule] = result
	return result
}

// canBe reports whether a marked pattern has a text of some form.
func (a *analysis) canBe(marked, form string) bool {
	const twoMarkers = `.*#.*#.*` // a dot of the pattern matches the marker too
	_, exists := a.Find(automaton.Path+marker, []string{marked, form}, []string{twoMarkers})
	return exists
}

// startEscapes examines the place at which a group follows a text of the substitution.
func (a *analysis) startEscapes(before string, g group) bool {
	if strings.HasSuffix(before, "/") {
		return a.canBe(g.markedStart, `(?:.*[^/])?#[/.;%].*`)
	}
	return before == "" || strings.HasSuffix(before, ".")
}

// endEscapes examines the place at which a text of the substitution follows a group.
func (a *analysis) endEscapes(g group, after string) bool {
	if after != "" && after[0] != '/' {
		return !ordinaryStart.MatchString(after)
	}
	return a.canBe(g.markedEnd, `.*\.#[^/].*`) || after != "" && a.canBe(g.values, `|(?:.*/)?;[^/]*|.*/`)
}

// group has regular expressions that describe one group of a pattern.
type group struct {
	// values matches at least what the group can capture.
	values string
	// markedStart and markedEnd are the whole pattern, with the marker at that end of the group.
	markedStart, markedEnd string
}

func groupOf(rewrite *edgepolicy.Rewrite, number int) group {
	parsed, _ := syntax.Parse(rewrite.Pattern, syntax.Perl) // the policy is valid
	// The marker would change what an assertion about words sees.
	removeAssertions(parsed, syntax.OpWordBoundary, syntax.OpNoWordBoundary)
	capture, parents := findCapture(parsed, number)
	if capture == nil || slices.ContainsFunc(parents, isRepetition) {
		return group{values: ".*", markedStart: ".*", markedEnd: ".*"}
	}
	content := capture.Sub[0]
	mark := &syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune(marker)}
	with := func(parts ...*syntax.Regexp) string {
		capture.Sub[0] = &syntax.Regexp{Op: syntax.OpConcat, Sub: parts}
		return parsed.String()
	}
	g := group{markedStart: with(mark, content), markedEnd: with(content, mark)}
	removeAssertions(content, syntax.OpBeginText, syntax.OpEndText)
	g.values = content.String()
	if slices.Contains(parents, syntax.OpQuest) || slices.Contains(parents, syntax.OpAlternate) {
		g.values = "(?:" + g.values + ")?"
	}
	return g
}

func isRepetition(op syntax.Op) bool {
	return op == syntax.OpStar || op == syntax.OpPlus || op == syntax.OpRepeat
}

// findCapture also returns the operators around the group.
func findCapture(re *syntax.Regexp, number int) (capture *syntax.Regexp, parents []syntax.Op) {
	if re.Op == syntax.OpCapture && re.Cap == number {
		return re, nil
	}
	for _, sub := range re.Sub {
		if capture, parents := findCapture(sub, number); capture != nil {
			return capture, append(parents, re.Op)
		}
	}
	return nil, nil
}

func removeAssertions(re *syntax.Regexp, kinds ...syntax.Op) {
	if slices.Contains(kinds, re.Op) {
		re.Op = syntax.OpEmptyMatch
	}
	for _, sub := range re.Sub {
		removeAssertions(sub, kinds...)
	}
}
