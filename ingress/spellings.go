package ingress

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Before Envoy compares a path, it decodes the escapes of unreserved characters, such as %7E. It leaves all other
// escapes as the client wrote them, in upper or in lower case.

const unreserved = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"

var (
	pathEscape = regexp.MustCompile(`%[0-9A-Fa-f]{2}`)
	// regexToken finds the escapes of a path and the anchors in a regular expression, and the parts that only look like them.
	regexToken = regexp.MustCompile(`\\.|\[(?:\\.|[^\]])*\]|%[0-9A-Fa-f]{2}[*+?{]?|[$^]`)
)

func isUnreserved(r rune) bool { return strings.ContainsRune(unreserved, r) }

// isSpecial reports whether a character has more than one spelling in the paths that Envoy compares.
func isSpecial(r rune) bool { return r != '/' && !isUnreserved(r) }

// Stem returns a path up to its first character that has several spellings.
func Stem(path string) string {
	if end := strings.IndexFunc(path, isSpecial); end >= 0 {
		return path[:end]
	}
	return path
}

// unescaped returns the byte that a text of the form %XX stands for.
func unescaped(escape string) rune {
	value, _ := strconv.ParseUint(escape[1:], 16, 8) // callers have checked the form
	return rune(value)
}

func unchanged(text string) string { return text }

// DecodeUnreserved returns a path as Envoy compares it.
func DecodeUnreserved(path string) string {
	return respell(&traffic.Match{Path: path}, unchanged)
}

// Spellings returns the matches that together take the equivalent spellings of a match's path. Clients write all
// escapes in upper case, or all in lower case.
func Spellings(m traffic.Match) (all []traffic.Match) {
	if !strings.Contains(m.Path, "%") {
		return []traffic.Match{m}
	}
	for _, changeCase := range []func(string) string{unchanged, strings.ToUpper, strings.ToLower} {
		spelled := m
		spelled.Path = respell(&m, changeCase)
		if !slices.ContainsFunc(all, func(known traffic.Match) bool { return known.Path == spelled.Path }) {
			all = append(all, spelled)
		}
	}
	return all
}

// respell returns the path of a match with the escapes of unreserved characters decoded, and the others changed.
func respell(m *traffic.Match, changeCase func(string) string) string {
	tokens, quote := pathEscape, unchanged
	if m.PathType == traffic.PathRegex {
		tokens, quote = regexToken, regexp.QuoteMeta
	}
	return tokens.ReplaceAllStringFunc(m.Path, func(token string) string {
		switch {
		case token[0] != '%' || len(token) != len("%XX"):
			return token
		case isUnreserved(unescaped(token)):
			return quote(string(unescaped(token)))
		}
		return changeCase(token)
	})
}

// PathPattern returns a regular expression for the whole of the paths that a match takes.
func PathPattern(m *traffic.Match) string {
	grpcName := func(name string) string {
		switch {
		case name == "":
			return "[^/]+"
		case m.GRPCRegex:
			return "(?:" + name + ")"
		}
		return regexp.QuoteMeta(name)
	}
	switch {
	case m.PathType == traffic.PathRegex:
		return m.Path
	case m.PathType == traffic.PathExact:
		return regexp.QuoteMeta(m.Path)
	case m.GRPCService != "" && m.GRPCMethod == "" && !m.GRPCRegex:
		return "/" + grpcName(m.GRPCService) + "/.*"
	case m.GRPCService != "" || m.GRPCMethod != "":
		return "/" + grpcName(m.GRPCService) + "/" + grpcName(m.GRPCMethod)
	}
	return regexp.QuoteMeta(m.Path) + "(?:/.*)?"
}
