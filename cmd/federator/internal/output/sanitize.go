package output

import (
	"io"
	"strings"
	"unicode"
)

// safeWriter replaces control characters. Much of the output comes from other users, such as the
// reason of a drill, and must not be able to send escape sequences to the terminal.
type safeWriter struct{ to io.Writer }

// SafeWriter returns a writer that replaces control characters before it writes to w.
func SafeWriter(w io.Writer) io.Writer { return safeWriter{w} }

// Write implements [io.Writer].
func (p safeWriter) Write(b []byte) (int, error) {
	_, err := io.WriteString(p.to, Sanitize(string(b)))
	return len(b), err
}

// Sanitize replaces control characters, except tabs and newlines.
func Sanitize(s string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsControl(c) && c != '\n' && c != '\t' {
			return '?'
		}
		return c
	}, s)
}

// cell replaces the characters that would break a table's layout.
func cell(s string) string { return strings.ReplaceAll(strings.ReplaceAll(s, "\n", " "), "\t", " ") }

// ShellQuote quotes s as one shell word, if necessary.
func ShellQuote(s string) string {
	special := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("/.,:_-", c)
	}
	if !strings.ContainsFunc(s, special) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
