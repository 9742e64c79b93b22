package access

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// Servers do not normalize paths, because the program behind them may read a path differently from
// any normal form. They recognize the spellings that programs disagree about instead, and these
// match every deny rule with a path and no allow rule with one.
//
// The expressions in this file use only syntax that RE2, Java and JavaScript share.

const (
	// safeEscape is the percent-encoding of a character that separates nothing, and that has to be
	// encoded or is commonly encoded. It excludes control characters, unreserved characters, the
	// characters # % / ; ? \ and the first bytes of overlong UTF-8.
	safeEscape = `%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f])`
	// A segment needs a character other than a dot or a space, which some programs trim.
	solid   = `(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))`
	padding = `(?:\.|%20)*`
	query   = `(?:\?[^#]*)?`

	unambiguousByDefault = `(?:/|(?:/` + padding + solid + `(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|` + safeEscape + `)*)+/?)` + query
)

var (
	isUnambiguousByDefault = regexp.MustCompile(`^` + unambiguousByDefault + `$`)
	isSafeEscape           = regexp.MustCompile(`^` + safeEscape + `$`)
)

// Ambiguous reports whether programs could disagree about the resource that a path names. By default that
// is so for dot segments, empty segments, backslashes, path parameters, fragments, a missing leading
// slash, and needless or double percent-encoding.
func (p PathParsing) Ambiguous(path string) bool {
	if p == (PathParsing{}) {
		return !isUnambiguousByDefault.MatchString(path)
	}
	return !matchesWhole(p.Unambiguous(), path)
}

// AllowedPath returns a regular expression for the unambiguous paths that an allow rule's path
// matches. Their segments have exactly its spelling.
func (p PathParsing) AllowedPath(pattern string) string {
	return p.pathExpression(pattern, "", false, regexp.QuoteMeta)
}

// DeniedPath returns a regular expression for the unambiguous paths that a deny rule's path matches.
// It ignores case, a trailing slash, percent-encoding, and dots and spaces that some programs trim
// from a segment.
func (p PathParsing) DeniedPath(pattern string) string {
	end := p.separator(true) + "?" + p.parameters(true)
	return p.pathExpression(strings.TrimSuffix(pattern, "/"), end, true, func(segment string) string {
		var out strings.Builder
		for _, c := range segment {
			out.WriteString(p.spellings(c))
		}
		return `(?:%20)*` + out.String() + p.padding()
	})
}

// spellings matches the unambiguous ways to write a character of a deny rule.
func (p PathParsing) spellings(c rune) string {
	unreserved := unicode.IsLetter(c) || unicode.IsDigit(c) || strings.ContainsRune("-._~", c)
	switch {
	case unicode.IsLetter(c) && p.PercentEncoding != "":
		return fmt.Sprintf("(?:%s|%s|%s)", eitherCase(c), encoded(unicode.ToUpper(c)), encoded(unicode.ToLower(c)))
	case unicode.IsLetter(c):
		return eitherCase(c)
	case unreserved && p.PercentEncoding == "":
		return regexp.QuoteMeta(string(c))
	}
	return fmt.Sprintf("(?:%s|%s)", regexp.QuoteMeta(string(c)), encoded(c))
}

func encoded(c rune) string {
	code := fmt.Sprintf("%02X", c)
	return "%" + code[:1] + eitherCase(rune(code[1]))
}

func eitherCase(c rune) string {
	return "[" + string(unicode.ToLower(c)) + string(unicode.ToUpper(c)) + "]"
}

func (p PathParsing) pathExpression(pattern, end string, deny bool, literal func(segment string) string) string {
	if prefix, open := strings.CutSuffix(pattern, "/*"); open {
		pattern, end = prefix, `(?:`+p.separator(deny)+`[^?]*)?`
	}
	var out strings.Builder
	for _, segment := range strings.Split(pattern, "/")[1:] {
		if segment == "*" {
			out.WriteString(p.separator(deny) + p.anySegment())
		} else {
			out.WriteString(p.separator(deny) + literal(segment) + p.parameters(deny))
		}
	}
	return out.String() + end + query
}

// matchesPath reports whether a request's path matches that of a rule.
func (p PathParsing) matchesPath(pattern, path string, deny bool) bool {
	switch {
	case p.Ambiguous(path):
		return deny
	case deny:
		return matchesWhole(p.DeniedPath(pattern), path)
	}
	return matchesWhole(p.AllowedPath(pattern), path)
}

func matchesWhole(expression, path string) bool {
	matched, _ := regexp.MatchString(`^`+expression+`$`, path) // every literal in it is quoted
	return matched
}

var absoluteForm = regexp.MustCompile(`^(?i:https?)://[^/?#]+/`)

// originForm removes the scheme and the host from an absolute request target, as Envoy does.
func originForm(target string) string { return absoluteForm.ReplaceAllLiteralString(target, "/") }

// GRPCPath returns the path of a gRPC method, which may be written without the leading slash.
func GRPCPath(method string) string { return "/" + strings.TrimPrefix(method, "/") }
