// Package automaton answers questions about all texts that some regular expressions match as a whole.
//
// It runs the expressions in step on ever longer texts, and continues only the texts that lead to a new state.
package automaton

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
)

// The characters of each part of a request. Examples prefer the first ones.
const (
	// Path has those that remain in a path that a gateway has normalized, and RawPath those that a sidecar sees.
	Path    = plain + "&+%"
	RawPath = Path + unusual
	// Query has those that stand for themselves in a query parameter.
	Query = plain + unusual
	// Value has those of a header or a decoded query parameter. The last one stands for all beyond ASCII.
	Value = RawPath + "?# \té"

	plain   = "abcdefghijklmnopqrstuvwxyz/0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ-._~!$'()*,=:@[];"
	unusual = "|^{}\"<>\\`"
)

const (
	// maxStates limits one search.
	maxStates = 20_000
	// boundary is the character before and after a text.
	boundary = -1
)

// Searcher keeps the compiled expressions of several searches. It takes an invalid one to match everything.
type Searcher struct {
	// Budget is the number of steps that are left. Every search gives up once it is negative.
	Budget   int
	programs map[string]*program
}

// state is a text with the instructions that come after it, in order.
type state struct {
	text    string
	last    rune
	threads []thread
}

// thread has the position of an expression in its upper half, and that of an instruction in its lower half.
type thread uint64

func newThread(expression int, instruction uint32) thread {
	return thread(expression)<<32 | thread(instruction)
}

func (t thread) expression() int { return int(t >> 32) }

func (s state) key() string {
	key := make([]byte, 1, 1+8*len(s.threads))
	if syntax.IsWordChar(s.last) {
		key[0] = 1
	}
	for _, t := range s.threads {
		key = binary.LittleEndian.AppendUint64(key, uint64(t))
	}
	return string(key)
}

// hasFirst reports whether each of the first expressions has one of some sorted threads.
func hasFirst(threads []thread, expressions int) bool {
	next := 0
	for _, t := range threads {
		if t.expression() == next {
			next++
		}
	}
	return next >= expressions
}

// Matches reports whether an expression matches a text.
func (s *Searcher) Matches(expression, text string) bool {
	m, after := s.start([]string{expression}, text)
	return len(m.step(after, boundary)) > 0
}

// Find returns a shortest text that matches all of some expressions and none of some others. If it has to give up, it
// assumes that there is one, and returns no example.
func (s *Searcher) Find(alphabet string, all, none []string) (example string, exists bool) {
	m, first := s.start(slices.Concat(all, none), "")
	complete := m.explore(first, alphabet, len(all), func(text string, matched []thread) bool {
		if len(matched) == len(all) && hasFirst(matched, len(all)) {
			example = text
			return false
		}
		return true
	})
	return example, !complete
}

// Witnesses returns a text for each combination of the expressions that a text with a prefix can match, the shortest first.
// So whatever depends only on which of them match is decided for all texts by these few. If it has to give up, it returns
// the texts that it has found, and false.
func (s *Searcher) Witnesses(alphabet, prefix string, expressions []string) (texts []string, complete bool) {
	m, first := s.start(slices.Compact(slices.Sorted(slices.Values(expressions))), prefix)
	seen := map[string]bool{}
	complete = m.explore(first, alphabet, 0, func(text string, matched []thread) bool {
		if key := (state{threads: matched}).key(); !seen[key] {
			seen[key] = true
			texts = append(texts, text)
		}
		return true
	})
	return texts, complete
}

// explore visits, breadth first, a text for each state in which the first expressions, which are required, can still match.
// It returns false if visit has done so, or if it has reached a limit.
func (m machine) explore(first state, alphabet string, required int, visit func(text string, matched []thread) bool) bool {
	characters := m.distinct(alphabet)
	seen := map[string]bool{}
	for queue := []state{first}; len(queue) > 0; queue = queue[1:] {
		current := queue[0]
		if !visit(current.text, m.step(current, boundary)) || len(seen) > maxStates || m.Budget < 0 {
			return false
		}
		for _, r := range characters {
			next := state{last: r, threads: m.step(current, r)}
			if !hasFirst(next.threads, required) {
				continue
			}
			if key := next.key(); !seen[key] {
				seen[key] = true
				next.text = current.text + string(r)
				queue = append(queue, next)
			}
		}
	}
	return true
}
