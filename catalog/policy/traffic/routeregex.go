package traffic

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

const (
	maxRegexBytes = 1024
	// maxRegexCost limits the estimated size of a compiled expression.
	maxRegexCost = 2000
	// MaxRegexProgramSize is the RE2 program size that Envoy must allow, so that it accepts every
	// valid expression. It leaves room for errors of the estimate, and for joining two expressions.
	MaxRegexProgramSize = 10 * maxRegexCost
)

var regexRepetition = regexp.MustCompile(`^\{(0|[1-9]\d*)(,(0|[1-9]\d*)?)?\}`)

// ValidateRegex accepts the regular expressions that RE2, Go, Java and JavaScript all read in the
// same way. A client that cannot compile one expression rejects all routes.
func ValidateRegex(expression string) error {
	if expression == "" || len(expression) > maxRegexBytes {
		return fmt.Errorf("expected a regular expression of 1 to %d bytes, found %d", maxRegexBytes, len(expression))
	}
	if strings.ContainsFunc(expression, func(r rune) bool { return r < ' ' || r > '~' }) {
		return fmt.Errorf("expected a regular expression of printable ASCII characters, found %.100q", expression)
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if invalid := (*syntax.Error)(nil); errors.As(err, &invalid) {
		return fmt.Errorf("expected a regular expression in RE2 syntax, found %.100q: %s", expression, invalid.Code)
	} else if err != nil {
		return err
	}
	if problem := unportableSyntax(expression); problem != "" {
		return fmt.Errorf("not all clients support the regular expression %.100q: %s", expression, problem)
	}
	if regexCost(parsed) > maxRegexCost {
		return fmt.Errorf("the regular expression %.100q is too complex; use * or + in place of large repetition counts", expression)
	}
	return nil
}

// unportableSyntax describes the first construct of a valid Go expression that another engine
// rejects or reads differently. It returns "" if there is none.
func unportableSyntax(expression string) string {
	inClass, afterAssertion := false, false
	for rest := expression; rest != ""; {
		size := 1
		assertion := false
		switch c := rest[0]; {
		case c == '\\':
			if escaped := rune(rest[1]); (unicode.IsLetter(escaped) || unicode.IsDigit(escaped)) && !strings.ContainsRune("dDsSwWbBfnrtx", escaped) || strings.HasPrefix(rest, `\x{`) {
				return fmt.Sprintf(`replace \%c with literal characters or a class such as [a-z]`, escaped)
			}
			size = 2
			assertion = rest[1] == 'b' || rest[1] == 'B'
		case inClass && (c == '[' || strings.HasPrefix(rest, "&&")):
			return `inside brackets, write \[ and \&, and list the characters of a class such as [:alpha:]`
		case inClass:
			inClass = c != ']'
		case strings.HasPrefix(rest, "[]") || strings.HasPrefix(rest, "[^]"):
			return `inside brackets, write \]`
		case c == '[':
			inClass = true
		case strings.HasPrefix(rest, "(?") && !strings.HasPrefix(rest, "(?:"):
			return "flags and named groups are not available; to ignore case, write [Aa]"
		case c == '{' && !regexRepetition.MatchString(rest):
			return `write \{ for a literal brace`
		case afterAssertion && strings.ContainsRune("*+?{", rune(c)):
			return `^, $ and \b cannot be repeated`
		default:
			assertion = c == '^' || c == '$'
		}
		rest = rest[size:]
		afterAssertion = assertion
	}
	return ""
}

// regexCost estimates the number of instructions that RE2 compiles an expression to.
func regexCost(re *syntax.Regexp) int {
	const multiByte = 12 // the instructions that match any character of UTF-8
	cost := 1
	for _, sub := range re.Sub {
		cost += regexCost(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		cost = len(re.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		cost = multiByte
	case syntax.OpCharClass:
		if cost = len(re.Rune) / 2; cost > 0 && re.Rune[len(re.Rune)-1] > unicode.MaxASCII {
			cost += multiByte
		}
	case syntax.OpRepeat:
		cost *= max(1, re.Min, re.Max)
	}
	return min(cost, MaxRegexProgramSize)
}

// hasAnchor reports whether a valid expression contains ^ or $.
func hasAnchor(expression string) bool {
	var anchored func(*syntax.Regexp) bool
	anchored = func(re *syntax.Regexp) bool {
		return re.Op == syntax.OpBeginText || re.Op == syntax.OpEndText || slices.ContainsFunc(re.Sub, anchored)
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	return err == nil && anchored(parsed)
}
