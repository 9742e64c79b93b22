package traffic

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"unicode"
)

// maxQueryRegexCost limits the estimated size of a result of [QueryPattern].
const maxQueryRegexCost = MaxRegexProgramSize / 4

// encodedNonASCII matches one percent-encoded character beyond ASCII. A pattern must not name such
// a character itself, because Envoy rejects a class that reaches beyond one byte.
const encodedNonASCII = `%[C-Fc-f][0-9A-Fa-f](?:%[89ABab][0-9A-Fa-f])+`

// QueryPattern returns an RE2 expression for every way to write, in a URL, a value that meets a
// valid condition. Envoy needs it because it does not decode a query before it compares.
func QueryPattern(q ValueMatch) string {
	if !q.Regex {
		return encodedLiteral([]rune(q.Value), false)
	}
	parsed, err := syntax.Parse(q.Value, syntax.Perl)
	if err != nil {
		return q.Value
	}
	return encodeRegex(parsed).String()
}

// encodeRegex replaces each part of an expression that matches characters.
func encodeRegex(re *syntax.Regexp) *syntax.Regexp {
	var pattern string
	switch re.Op {
	case syntax.OpLiteral:
		pattern = encodedLiteral(re.Rune, re.Flags&syntax.FoldCase != 0)
	case syntax.OpCharClass, syntax.OpNoMatch:
		pattern = encodedClass(re.Rune...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		pattern = encodedClass(0, unicode.MaxRune)
	default:
		for i, sub := range re.Sub {
			re.Sub[i] = encodeRegex(sub)
		}
		return re
	}
	encoded, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return re
	}
	return encoded
}

func encodedLiteral(text []rune, anyCase bool) string {
	var pattern strings.Builder
	for _, r := range text {
		if upper, lower := unicode.ToUpper(r), unicode.ToLower(r); anyCase && upper != lower {
			pattern.WriteString(encodedClass(upper, upper, lower, lower))
		} else {
			pattern.WriteString(encodedClass(r, r))
		}
	}
	return pattern.String()
}

// encodedClass matches one character of some ranges, which are pairs of a first and a last
// character. It does not distinguish among the characters beyond ASCII.
func encodedClass(ranges ...rune) string {
	var plain string
	var lowDigits [8]string // by the first hexadecimal digit
	var nonASCII bool
	for i := 0; i < len(ranges); i += 2 {
		nonASCII = nonASCII || ranges[i+1] > unicode.MaxASCII
		for r := ranges[i]; r <= min(ranges[i+1], unicode.MaxASCII); r++ {
			lowDigits[r/16] += fmt.Sprintf("%X", r%16)
			if r%16 > 9 {
				lowDigits[r/16] += fmt.Sprintf("%x", r%16)
			}
			switch {
			case r == ' ':
				plain += `\+`
			case unicode.IsLetter(r) || unicode.IsDigit(r):
				plain += string(r)
			case r != '%' && r != '+':
				plain += fmt.Sprintf(`\x%02x`, r)
			}
		}
	}
	var alternatives []string
	if plain != "" {
		alternatives = append(alternatives, "["+plain+"]")
	}
	for high, low := range &lowDigits {
		if low != "" {
			alternatives = append(alternatives, fmt.Sprintf("%%%d[%s]", high, low))
		}
	}
	if nonASCII {
		alternatives = append(alternatives, encodedNonASCII)
	}
	if alternatives == nil {
		return "&" // which no value contains
	}
	return "(?:" + strings.Join(alternatives, "|") + ")"
}

// queryValue checks the value of a condition on a query parameter.
func (c *routeChecker) queryValue(at string, q ValueMatch) {
	known := len(c.policyErrors)
	if c.matchValue(at, q, maxRoutePath); !q.Regex || len(c.policyErrors) > known {
		return
	}
	if parsed, err := syntax.Parse(QueryPattern(q), syntax.Perl); err != nil || regexCost(parsed) > maxQueryRegexCost {
		c.add(at, "the regular expression %.100q is too complex for a query; use * or + in place of large repetition counts", q.Value)
	}
}
