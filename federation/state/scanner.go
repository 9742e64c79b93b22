package state

import (
	"bytes"
	"math"
	"time"
)

// scanner reads JSON exactly as encoding/json writes it: without white space, with the fields
// in the order of their struct, and with ASCII strings that need no escapes. Any other input
// sets failed, and the caller then uses [strictJSON]. The scanner therefore never decides that
// an input is invalid, and a new field makes decoding slower but not wrong.
type scanner struct {
	rest   []byte
	failed bool
}

func (s *scanner) fail() { s.rest, s.failed = nil, true }

// done reports whether the whole input was read.
func (s *scanner) done() bool { return !s.failed && len(s.rest) == 0 }

// accept consumes the literal, if the input continues with it.
func (s *scanner) accept(literal string) bool {
	if len(s.rest) < len(literal) || string(s.rest[:len(literal)]) != literal {
		return false
	}
	s.rest = s.rest[len(literal):]
	return true
}

// expect consumes the literal, or fails.
func (s *scanner) expect(literal string) *scanner {
	if !s.accept(literal) {
		s.fail()
	}
	return s
}

// text reads a string. The result points into the input.
func (s *scanner) text() []byte {
	s.expect(`"`)
	for i, c := range s.rest {
		if c == '"' {
			text := s.rest[:i]
			s.rest = s.rest[i+1:]
			return text
		}
		if c < ' ' || c > '~' || c == '\\' {
			break
		}
	}
	s.fail()
	return nil
}

// number reads an integer from 0 to limit.
func (s *scanner) number(limit uint64) (n uint64) {
	digits := 0
	for ; digits < len(s.rest) && '0' <= s.rest[digits] && s.rest[digits] <= '9'; digits++ {
		digit := uint64(s.rest[digits] - '0')
		if n > (math.MaxUint64-digit)/10 {
			s.fail()
			return 0
		}
		n = n*10 + digit
	}
	hasLeadingZero := digits > 1 && s.rest[0] == '0'
	if digits == 0 || hasLeadingZero || n > limit {
		s.fail()
		return 0
	}
	s.rest = s.rest[digits:]
	return n
}

func (s *scanner) time() (t time.Time) {
	if t.UnmarshalText(s.text()) != nil {
		s.fail()
	}
	return t
}

// each calls item to read every element of an array, which must not be empty.
func (s *scanner) each(item func()) {
	s.expect("[")
	item()
	for s.accept(",") {
		item()
	}
	s.expect("]")
}

// composite returns the next object or array, which points into the input. It only matches
// the brackets: the caller must decode the value to validate it.
func (s *scanner) composite() []byte {
	if !bytes.HasPrefix(s.rest, []byte("{")) && !bytes.HasPrefix(s.rest, []byte("[")) {
		s.fail()
	}
	in, depth := s.rest, 0
	for i := 0; i < len(in); i++ {
		switch in[i] {
		case '"': // skip the string, which may contain brackets
			for i++; i < len(in) && in[i] != '"'; i++ {
				if in[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				s.rest = in[i+1:]
				return in[:i+1]
			}
		}
	}
	s.fail()
	return nil
}
