package clusterdns

import (
	"fmt"
	"strings"
)

// token is a word of a Corefile, with its line number. The first line is 1.
type token struct {
	text   string
	line   int
	quoted bool
}

// brace reports whether the token is the given brace, as opposed to a word that contains one.
func (t token) brace(b string) bool { return !t.quoted && t.text == b }

// lex splits a Corefile into words at white space. Like CoreDNS, it drops comments and removes quotes.
func lex(text string) ([]token, error) {
	var out []token
	line := 1
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == '\n':
			line++
			i++
		case c == ' ' || c == '\t' || c == '\r' || c == '\v' || c == '\f':
			i++
		case c == '#':
			for i < len(text) && text[i] != '\n' {
				i++
			}
		case c == '"':
			word, n, lines, err := quoted(text[i:])
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", line, err)
			}
			out = append(out, token{text: word, line: line, quoted: true})
			i, line = i+n, line+lines
		case c == 0 || c > 0x7e:
			return nil, fmt.Errorf("line %d: expected plain text, found the byte %#x", line, c)
		default:
			n := strings.IndexAny(text[i:], " \t\r\n\v\f")
			if n < 0 {
				n = len(text) - i
			}
			out = append(out, token{text: text[i : i+n], line: line})
			i += n
		}
	}
	return out, nil
}

// quoted reads a quoted word, and also returns the number of bytes and newlines that it spans.
func quoted(text string) (word string, n, lines int, err error) {
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			return b.String(), i + 1, lines, nil
		case c == '\\' && i+1 < len(text) && text[i+1] == '"':
			b.WriteByte('"')
			i++
		default:
			if c == '\n' {
				lines++
			}
			b.WriteByte(c)
		}
	}
	return "", 0, 0, fmt.Errorf("unterminated quote")
}
