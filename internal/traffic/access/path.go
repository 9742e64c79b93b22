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

	// UnambiguousPath is a regular expression for the whole of a path that is not [Ambiguous].
	UnambiguousPath = `(?:/|(?:/` + padding + solid + `(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|` + safeEscape + `)*)+/?)` + query
)

var unambiguousPath = regexp.MustCompile(`^` + UnambiguousPath + `$`)

// Ambiguous reports whether programs could disagree about the resource that a path names. That is so
// for dot segments, empty segments, backslashes, path parameters, fragments, a missing leading
// slash, and needless or double percent-encoding.
func Ambiguous(path string) bool { return !unambiguousPath.MatchString(path) }

// AllowedPath returns a regular expression for the unambiguous paths that an allow rule's path
// matches. They have exactly its spelling.
func AllowedPath(pattern string) string {
	return pathExpression(pattern, "", regexp.QuoteMeta)
}

// DeniedPath returns a regular expression for the unambiguous paths that a deny rule's path matches.
// It ignores case, a trailing slash, the percent-encoding of punctuation, and dots and spaces that
// some programs trim from a segment.
func DeniedPath(pattern string) string {
	return pathExpression(strings.TrimSuffix(pattern, "/"), "/?", func(segment string) string {
		var out strings.Builder
		for _, c := range segment {
			switch {
			case unicode.IsLetter(c):
				out.WriteString(eitherCase(c))
			case unicode.IsDigit(c) || strings.ContainsRune("-._~", c):
				out.WriteString(regexp.QuoteMeta(string(c)))
			default:
				code := fmt.Sprintf("%02X", c)
				fmt.Fprintf(&out, "(?:%s|%%%c%s)", regexp.QuoteMeta(string(c)), code[0], eitherCase(rune(code[1])))
			}
		}
		return `(?:%20)*` + out.String() + padding
	})
}

func eitherCase(c rune) string {
	return "[" + string(unicode.ToLower(c)) + string(unicode.ToUpper(c)) + "]"
}

func pathExpression(pattern, end string, literal func(segment string) string) string {
	if prefix, open := strings.CutSuffix(pattern, "/*"); open {
		pattern, end = prefix, `(?:/[^?]*)?`
	}
	var out strings.Builder
	for _, segment := range strings.Split(pattern, "/")[1:] {
		if segment == "*" {
			out.WriteString(`/[^/?]+`)
		} else {
			out.WriteString("/" + literal(segment))
		}
	}
	return out.String() + end + query
}

// matchesPath reports whether a request's path matches that of a rule.
func matchesPath(pattern, path string, deny bool) bool {
	if Ambiguous(path) {
		return deny
	}
	expression := AllowedPath(pattern)
	if deny {
		expression = DeniedPath(pattern)
	}
	matched, _ := regexp.MatchString(`^`+expression+`$`, path) // every literal in it is quoted
	return matched
}

var absoluteForm = regexp.MustCompile(`^(?i:https?)://[^/?#]+/`)

// originForm removes the scheme and the host from an absolute request target, as Envoy does.
func originForm(target string) string { return absoluteForm.ReplaceAllLiteralString(target, "/") }

// GRPCPath returns the path of a gRPC method, which may be written without the leading slash.
func GRPCPath(method string) string { return "/" + strings.TrimPrefix(method, "/") }
