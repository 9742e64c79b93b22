package istio

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// portable rewrites an expression without flags, named groups and other syntax that not all clients share. It is equal
// for ASCII text. The result may still be invalid.
func portable(expression string) string {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil || traffic.ValidateRegex(expression) == nil {
		return expression
	}
	return printRegex(parsed)
}

func printRegex(re *syntax.Regexp) string {
	parts := lists.Map(re.Sub, printRegex)
	switch re.Op {
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			if upper, lower := unicode.ToUpper(r), unicode.ToLower(r); re.Flags&syntax.FoldCase != 0 && upper != lower {
				parts = append(parts, fmt.Sprintf("[%c%c]", upper, lower))
			} else {
				parts = append(parts, regexp.QuoteMeta(string(r)))
			}
		}
	case syntax.OpCharClass:
		return printClass(re.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL: // no part of a request has a line break
		return "."
	case syntax.OpBeginLine, syntax.OpBeginText:
		return "^"
	case syntax.OpEndLine, syntax.OpEndText:
		return "$"
	case syntax.OpAlternate:
		return "(?:" + strings.Join(parts, "|") + ")"
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		return printRepetition(re, parts[0])
	case syntax.OpConcat, syntax.OpCapture:
	default:
		return re.String()
	}
	return strings.Join(parts, "")
}

func printRepetition(re *syntax.Regexp, body string) string {
	if op := re.Sub[0].Op; len(body) > 1 && op != syntax.OpCharClass && op != syntax.OpAlternate || body == "^" || body == "$" {
		body = "(?:" + body + ")"
	}
	switch {
	case re.Op != syntax.OpRepeat:
		return body + map[syntax.Op]string{syntax.OpStar: "*", syntax.OpPlus: "+", syntax.OpQuest: "?"}[re.Op]
	case re.Max < 0:
		return fmt.Sprintf("%s{%d,}", body, re.Min)
	}
	return fmt.Sprintf("%s{%d,%d}", body, re.Min, re.Max)
}

// printClass prints pairs of a first and a last character. It leaves out the ranges beyond ASCII.
func printClass(ranges []rune) string {
	character := func(r rune) string {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return string(r)
		}
		return fmt.Sprintf(`\x%02x`, r)
	}
	class := ""
	for i := 0; i < len(ranges) && ranges[i] <= unicode.MaxASCII; i += 2 {
		class += character(ranges[i])
		if last := min(ranges[i+1], unicode.MaxASCII); last > ranges[i] {
			class += "-" + character(last)
		}
	}
	return "[" + class + "]"
}
