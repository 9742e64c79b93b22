package traffic

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// anyCaseFlag makes a whole regular expression ignore case. ingress2gateway writes it before every path.
const anyCaseFlag = "(?i)"

// caseToken finds the parts of a valid regular expression that may have a letter: an escaped character, a class, an escape
// of a path, and a literal.
var caseToken = regexp.MustCompile(`\\x[0-9A-Fa-f]{2}|\\.|\[(?:\\.|[^\]])*\]|%[0-9A-Fa-f]{2}|[A-Za-z]`)

// ExpandAnyCase replaces a leading (?i) by classes such as [Aa], which all clients and all releases of federator read. It
// returns false for an expression without that flag. An invalid expression stays invalid.
//
// An escape such as %C3 is left alone, because a gateway matches its other spellings anyway.
func ExpandAnyCase(expression string) (string, bool) {
	rest, hasFlag := strings.CutPrefix(expression, anyCaseFlag)
	if !hasFlag || len(expression) > maxRegexBytes {
		return expression, false
	}
	if ValidateRegex(rest) != nil {
		return rest, true
	}
	return caseToken.ReplaceAllStringFunc(rest, inAnyCase), true
}

// inAnyCase returns a token that also matches the other case of its letters.
func inAnyCase(token string) string {
	parsed, err := syntax.Parse(anyCaseFlag+token, syntax.Perl)
	switch {
	case err != nil || token[0] == '%' || token[0] == '\\' && token[1] != 'x':
		return token
	case parsed.Op == syntax.OpLiteral && parsed.Rune[0] <= unicode.MaxASCII && unicode.IsLetter(parsed.Rune[0]):
		return fmt.Sprintf("[%c%c]", unicode.ToUpper(parsed.Rune[0]), unicode.ToLower(parsed.Rune[0]))
	case parsed.Op != syntax.OpCharClass:
		return token
	}
	if plain, _ := syntax.Parse(token, syntax.Perl); slices.Equal(plain.Rune, parsed.Rune) { // such as [^/]
		return token
	}
	return asciiClass(parsed.Rune)
}

// asciiClass prints pairs of a first and a last character as a class. It leaves out those beyond ASCII, which a path has as escapes.
func asciiClass(ranges []rune) string {
	character := func(r rune) string {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return string(r)
		}
		return fmt.Sprintf(`\x%02x`, r)
	}
	class := `[\x00` // which no path contains, and which keeps the class from being empty
	for i := 0; i < len(ranges); i += 2 {
		if first, last := ranges[i], min(ranges[i+1], unicode.MaxASCII); first <= last {
			class += character(first) + "-" + character(last)
		}
	}
	return class + "]"
}
