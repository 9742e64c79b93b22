package ingress

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// Backends read a request in more ways than Envoy does. Most decode every escape of the path, servlet containers drop
// the parameters of its segments, and some take the last of a repeated query parameter. This file finds the requests
// that a backend may take for those of a match.

const (
	// parameters are those of one segment, if it has any.
	parameters = `(?:;[^/]*)?`
	// nonASCII is one character or one byte beyond ASCII.
	nonASCII = `(?:%[89A-Fa-f][0-9A-Fa-f]){1,4}`
	// maxPatternCost leaves room for errors of [patternCost].
	maxPatternCost = traffic.MaxRegexProgramSize / 2
)

// TargetHeader is the name under which a match can compare the path together with the query.
const TargetHeader = ":path"

// Reading is a set of requests that a backend may take for those of a rule.
type Reading struct {
	traffic.Match
	// Marker is a text in the target of each such request that the rule does not match. Looking for it first spares
	// other requests the regular expressions. It may be empty.
	Marker string
}

// Applies reports whether a request is in the set.
func (r *Reading) Applies(request traffic.Request) bool {
	withTarget := map[string][]string{TargetHeader: {request.Path}}
	maps.Copy(withTarget, request.Headers)
	request.Headers = withTarget
	_, unmet := r.Evaluate(&request)
	return unmet == "" && strings.Contains(request.Path, r.Marker)
}

// hasOtherReadings is a quick test for whether [Rule.OtherReadings] can have a result.
func (r *Rule) hasOtherReadings() bool {
	m := &r.Match
	return r.Refuses() && (m.PathType == traffic.PathRegex || len(m.Query) > 0 || Stem(m.Path) != m.Path || isDeep(m.Path) ||
		r.SlashesMatter() || r.underscoresMatter())
}

// isDeep reports whether a path has more segments than [Rule.AmbiguousPrefixes] covers.
func isDeep(path string) bool { return strings.Count(path, "/") > MaxAmbiguousPrefixes }

// OtherReadings returns the requests that a backend may take for those of the rule, apart from those with one of its
// [Rule.AmbiguousPrefixes]. They include requests that the rule matches.
func (r *Rule) OtherReadings() (all []Reading) {
	m := r.Match
	pattern, hasEscapes := loosen(&m, r.SlashesMatter())
	var markers []string
	switch {
	case len(m.Query) > 0:
		markers = []string{"?"}
	case strings.Contains(m.Path, "%"):
		markers = []string{""}
	default:
		if hasEscapes || r.SlashesMatter() {
			markers = append(markers, "%")
		}
		if r.SlashesMatter() {
			markers = append(markers, "//")
		}
		if m.PathType == traffic.PathRegex || isDeep(m.Path) {
			markers = append(markers, ";")
		}
	}
	loose := traffic.Match{Path: pattern, PathType: traffic.PathRegex, Method: m.Method, Headers: slices.Clone(m.Headers)}
	for _, q := range m.Query {
		loose.Headers = append(loose.Headers, traffic.ValueMatch{Name: TargetHeader, Value: anyOccurrence(q), Regex: true})
	}
	all = lists.Map(markers, func(marker string) Reading { return Reading{loose, marker} })
	if r.underscoresMatter() {
		all = append(all, withAliases(loose)...)
	}
	return all
}

// anyOccurrence returns a regular expression for the targets that have a query parameter at any position, and with any
// spelling of its name. Envoy compares only the first one whose name has no escapes.
func anyOccurrence(q traffic.ValueMatch) string {
	if q.Regex {
		q.Value = regexToken.ReplaceAllStringFunc(q.Value, func(token string) string {
			if token == "^" || token == "$" {
				return "(?:)"
			}
			return token
		})
	}
	name := traffic.QueryPattern(traffic.ValueMatch{Value: q.Name})
	return `[^?]*\?(?:.*[&;])?` + name + `=(?:` + traffic.QueryPattern(q) + `)(?:[&;].*)?`
}

// LoosePathPattern is like [PathPattern], and also has every path that a backend may read as one of those. slashes
// is true if the Gateway preserves their spelling.
func LoosePathPattern(m *traffic.Match, slashes bool) string {
	pattern, _ := loosen(m, slashes)
	return pattern
}

// loosen also reports whether it has added an escape.
func loosen(m *traffic.Match, slashes bool) (pattern string, hasEscapes bool) {
	exact := PathPattern(m)
	parsed, err := syntax.Parse(exact, syntax.Perl)
	if err != nil {
		return exact, false
	}
	// The parser may divide an escape, as it does in %C3%A8|%C3%A9.
	l := loosener{anyHexCase: m.PathType == traffic.PathRegex && strings.Contains(m.Path, "%"), slash: parameters + "/"}
	start := ""
	if slashes {
		start = anyAuthority
		l.slash = anySlashes
	}
	pattern = start + "(?:" + l.expression(parsed) + ")" + parameters
	switch {
	case patternCost(pattern) <= maxPatternCost:
		return pattern, l.hasEscapes
	case slashes:
		return "(?:" + exact + ")|.*(?:[%;]|//).*", true
	}
	return "(?:" + exact + ")|" + regexp.QuoteMeta(Stem(literalPrefix(exact))) + ".*[%;].*", true
}

func literalPrefix(pattern string) (prefix string) {
	if expression, err := regexp.Compile(pattern); err == nil {
		prefix, _ = expression.LiteralPrefix()
	}
	return prefix
}

// patternCost estimates the number of instructions that RE2 compiles an expression to.
func patternCost(pattern string) (cost int) {
	const multiByte = 12
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return traffic.MaxRegexProgramSize
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return traffic.MaxRegexProgramSize
	}
	for _, instruction := range program.Inst {
		cost += max(1, len(instruction.Rune))
		if slices.Contains(instruction.Rune, unicode.MaxRune) {
			cost += multiByte
		}
	}
	return cost
}

// loosener prints an expression with every spelling of its characters. Its results name only ASCII characters.
type loosener struct {
	anyHexCase bool
	hasEscapes bool
	// slash is the expression for every spelling of a slash.
	slash string
}

func (l *loosener) expression(re *syntax.Regexp) string {
	if ranges := rangesOf(re); ranges != nil {
		return l.class(ranges)
	}
	if re.Op == syntax.OpStar || re.Op == syntax.OpPlus {
		if ranges := rangesOf(re.Sub[0]); hasAll(ranges, "%0123456789ABCDEFabcdef") { // so it already matches escapes
			return printableClass(ranges) + repetition(re)
		}
	}
	parts := lists.Map(re.Sub, func(sub *syntax.Regexp) string { return "(?:" + l.expression(sub) + ")" })
	switch re.Op {
	case syntax.OpLiteral:
		return l.literal(string(re.Rune), re.Flags&syntax.FoldCase != 0)
	case syntax.OpAlternate:
		return strings.Join(parts, "|")
	case syntax.OpBeginText:
		if l.slash == anySlashes { // it may follow [anyAuthority]
			return ""
		}
		return "^"
	case syntax.OpEndText:
		return parameters + "$"
	}
	// An assertion about words is left out, because an escape has other neighbours than its character.
	return strings.Join(parts, "") + repetition(re)
}

func repetition(re *syntax.Regexp) string {
	switch {
	case re.Op == syntax.OpStar:
		return "*"
	case re.Op == syntax.OpPlus:
		return "+"
	case re.Op == syntax.OpQuest:
		return "?"
	case re.Op != syntax.OpRepeat:
		return ""
	case re.Max < 0:
		return fmt.Sprintf("{%d,}", re.Min)
	}
	return fmt.Sprintf("{%d,%d}", re.Min, re.Max)
}

// rangesOf returns pairs of a first and a last character, or nil if the expression is not a class.
func rangesOf(re *syntax.Regexp) []rune {
	switch re.Op {
	case syntax.OpCharClass:
		return re.Rune
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []rune{0, unicode.MaxRune}
	}
	return nil
}

func has(ranges []rune, r rune) bool {
	for i := 0; i < len(ranges); i += 2 {
		if ranges[i] <= r && r <= ranges[i+1] {
			return true
		}
	}
	return false
}

func hasAll(ranges []rune, characters string) bool {
	return !strings.ContainsFunc(characters, func(r rune) bool { return !has(ranges, r) })
}

// printableClass matches those of some characters that a path can contain.
func printableClass(ranges []rune) string {
	class := `[\x00` // which no path contains, and which keeps the class from being empty
	for i := 0; i < len(ranges); i += 2 {
		if first, last := max(ranges[i], '!'), min(ranges[i+1], '~'); first <= last {
			class += fmt.Sprintf(`\x%02x-\x%02x`, first, last)
		}
	}
	return class + "]"
}

func (l *loosener) class(ranges []rune) string {
	choices := []string{printableClass(ranges)}
	for high := range rune(8) {
		var digits string
		for low := range rune(16) {
			if r := high<<4 | low; r != 0 && isSpecial(r) && has(ranges, r) {
				digits += fmt.Sprintf("%X%[1]x", low)
			}
		}
		if digits != "" {
			choices = append(choices, fmt.Sprintf("%%%d[%s]", high, digits))
		}
	}
	if len(ranges) > 0 && ranges[len(ranges)-1] > unicode.MaxASCII {
		choices = append(choices, nonASCII)
	}
	l.hasEscapes = l.hasEscapes || len(choices) > 1
	if l.anyHexCase {
		choices[0] = "(?i:" + choices[0] + ")"
	}
	if has(ranges, '/') {
		choices = append(choices, l.slash)
	}
	return strings.Join(choices, "|")
}

func (l *loosener) literal(text string, anyCase bool) string {
	var pattern strings.Builder
	for text != "" {
		r, size := rune(text[0]), 1
		if at := pathEscape.FindStringIndex(text[:min(len(text), len("%XX"))]); at != nil {
			r, size = unescaped(text[:at[1]]), at[1]
		}
		text = text[size:]
		switch upper, lower := unicode.ToUpper(r), unicode.ToLower(r); {
		case r == '/':
			pattern.WriteString(l.slash)
		case isSpecial(r):
			l.hasEscapes = true
			fmt.Fprintf(&pattern, "(?:%s|%%[%X%[2]x][%X%[3]x])", printableClass([]rune{r, r}), r>>4, r&15)
		case upper != lower && (anyCase || l.anyHexCase && lower <= 'f'):
			fmt.Fprintf(&pattern, "[%c%c]", upper, lower)
		default:
			pattern.WriteString(regexp.QuoteMeta(string(r)))
		}
	}
	return pattern.String()
}
