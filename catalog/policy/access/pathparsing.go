package access

import (
	"fmt"
	"strings"
)

// The values of [PathParsing].
const (
	DecodeSegments, DecodePath = "DecodeSegments", "DecodePath"
	Literal, Parameters        = "Literal", "Parameters"
)

// A [PathParsing] makes more spellings unambiguous. Dot segments stay ambiguous in every spelling, and deny
// rules still match across an encoded slash and a parameter. A wrong statement about the server
// therefore opens no path that a deny rule names.
const encodedSlash = `%2[Ff]`

// Unambiguous returns a regular expression for the whole of a path that is not [PathParsing.Ambiguous].
func (p PathParsing) Unambiguous() string {
	if p == (PathParsing{}) {
		return unambiguousByDefault
	}
	const plain = `-A-Za-z0-9_~:@!$&'()*+,=\[\]|`
	first := `(?:[` + plain + `]|` + escapes(func(b byte) bool { return p.isData(b) && !strings.ContainsRune(". ;", rune(b)) }) + `)`
	others := plain + "."
	parameters := ""
	switch p.Semicolons {
	case Literal:
		others += ";"
	case Parameters:
		parameters = `(?:;(?:[` + plain + `.;]|` + safeEscape + `)*)?`
	}
	segment := p.padding() + first + `(?:[` + others + `]|` + escapes(p.isData) + `)*`
	if p.PercentEncoding == DecodeSegments { // each part between encoded slashes is empty, or like a segment
		segment = fmt.Sprintf(`(?:(?:%[1]s)?%[2]s)*(?:%[1]s(?:%[2]s)?|%[2]s)`, segment, encodedSlash)
	}
	return fmt.Sprintf(`/(?:%[1]s%[2]s%[3]s)*(?:%[1]s)?%[2]s`, segment, parameters, p.separator(false)) + query
}

// isData reports whether the percent-encoding of a byte is an ordinary character of a segment.
func (p PathParsing) isData(b byte) bool {
	switch {
	case b < ' ' || b == 0x7f || b == 0xc0 || b == 0xc1 || b == '\\' || b == '/':
		return false
	case b == ';':
		return p.Semicolons == Literal
	}
	return p.PercentEncoding != "" || isSafeEscape.MatchString(fmt.Sprintf("%%%02X", b))
}

// escapes returns a regular expression for the percent-encodings of some bytes.
func escapes(include func(byte) bool) string {
	var alternatives []string
	for high := range byte(16) {
		var lows string
		for low := range byte(16) {
			if include(high<<4 | low) {
				lows += hexDigit(low)
			}
		}
		switch len(lows) {
		case 0:
		case len("0123456789AaBbCcDdEeFf"):
			alternatives = append(alternatives, "["+hexDigit(high)+"][0-9A-Fa-f]")
		default:
			alternatives = append(alternatives, "["+hexDigit(high)+"]["+lows+"]")
		}
	}
	return "%(?:" + strings.Join(alternatives, "|") + ")"
}

// hexDigit returns the spellings of a digit.
func hexDigit(n byte) string {
	if n < 10 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%X%[1]x", n)
}

// padding matches the dots and spaces that some programs trim from a segment.
func (p PathParsing) padding() string {
	if p.PercentEncoding == "" {
		return padding
	}
	return `(?:\.|%2[0Ee])*`
}

// separator matches what stands between the segments of a rule.
func (p PathParsing) separator(deny bool) string {
	switch {
	case p.PercentEncoding == DecodePath:
		return `(?:/|` + encodedSlash + `)`
	case p.PercentEncoding == DecodeSegments && deny:
		return `(?:(?:/|` + encodedSlash + `)+)`
	}
	return "/"
}

// anySegment matches what a * in a rule stands for.
func (p PathParsing) anySegment() string {
	if p.PercentEncoding == DecodePath {
		return `(?:[^/?%]|%[^2]|%2[^Ff])+`
	}
	return `[^/?]+`
}

// parameters matches what a rule ignores at the end of a segment.
func (p PathParsing) parameters(deny bool) string {
	switch {
	case p.Semicolons != "" && deny:
		return `(?:(?:;|%3[Bb])[^/?]*)?`
	case p.Semicolons == Parameters:
		return `(?:;[^/?]*)?`
	}
	return ""
}

func (p PathParsing) validate() (errs []error) {
	oneOf := func(field, value, first, second string) {
		if value != "" && value != first && value != second {
			errs = append(errs, within(field, problem("expected %s or %s, found %.100q", first, second, value))...)
		}
	}
	oneOf("percentEncoding", p.PercentEncoding, DecodeSegments, DecodePath)
	oneOf("semicolons", p.Semicolons, Literal, Parameters)
	return errs
}
