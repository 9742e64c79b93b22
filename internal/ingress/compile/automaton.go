package compile

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
)

// This file finds a text that matches some regular expressions and none of some others. It runs all of them in step, on
// ever longer texts, and continues only those texts that lead to a new combination of states.

const (
	// pathAlphabet has the characters of a path that Envoy compares. Examples prefer the first ones.
	pathAlphabet = "abcdefghijklmnopqrstuvwxyz/0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ-._~!$&'()*+,=:@[]%;"
	// valueAlphabet has those of a header or a query parameter. The last one stands for all beyond ASCII.
	valueAlphabet = pathAlphabet + " \t\"#<>?\\^`{|}é"
	// maxStates limits one search.
	maxStates = 2000
	// boundary is the character before and after a text.
	boundary = -1
)

// automaton matches whole texts. Its state is the list of the instructions that come next.
type automaton struct {
	program *syntax.Prog
	// visited has, for each instruction, the last round that has reached it.
	visited []int
	round   int
	// classes has a number for each character, which is the same for those that no instruction tells apart.
	classes map[rune]byte
}

// searcher has the automata of one analysis, and the work that it may still do.
type searcher struct {
	automata map[string]*automaton
	budget   int
}

// automatonOf takes an invalid expression for one that matches everything.
func (s *searcher) automatonOf(pattern string) *automaton {
	if a := s.automata[pattern]; a != nil {
		return a
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return s.automatonOf(".*")
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return s.automatonOf(".*")
	}
	s.budget -= len(program.Inst)
	s.automata[pattern] = &automaton{program: program, visited: make([]int, len(program.Inst))}
	return s.automata[pattern]
}

func (a *automaton) start() []uint32 { return []uint32{uint32(a.program.Start)} }

// step returns the state after the character next, and whether the text could end before it.
func (s *searcher) step(a *automaton, state []uint32, previous, next rune) (after []uint32, accepts bool) {
	a.round++
	context := syntax.EmptyOpContext(previous, next)
	var visit func(at uint32)
	visit = func(at uint32) {
		if a.visited[at] == a.round {
			return
		}
		a.visited[at] = a.round
		s.budget--
		switch instruction := &a.program.Inst[at]; instruction.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			visit(instruction.Out)
			visit(instruction.Arg)
		case syntax.InstCapture, syntax.InstNop:
			visit(instruction.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(instruction.Arg)&^context == 0 {
				visit(instruction.Out)
			}
		case syntax.InstMatch:
			accepts = true
		case syntax.InstFail:
		default:
			if next != boundary && instruction.MatchRune(next) {
				after = append(after, instruction.Out)
			}
		}
	}
	for _, at := range state {
		visit(at)
	}
	slices.Sort(after)
	return slices.Compact(after), accepts
}

func (s *searcher) matches(pattern, text string) bool {
	a := s.automatonOf(pattern)
	state, previous := a.start(), rune(boundary)
	for _, next := range text {
		state, _ = s.step(a, state, previous, next)
		previous = next
	}
	_, accepts := s.step(a, state, previous, boundary)
	return accepts
}

func (s *searcher) classesOf(a *automaton) map[rune]byte {
	if a.classes != nil {
		return a.classes
	}
	a.classes = map[rune]byte{}
	numbers := map[string]byte{}
	for _, r := range valueAlphabet {
		signature := make([]byte, len(a.program.Inst))
		for i := range a.program.Inst {
			instruction := &a.program.Inst[i]
			if instruction.Op == syntax.InstEmptyWidth && syntax.IsWordChar(r) || len(instruction.Rune) > 0 && instruction.MatchRune(r) {
				signature[i] = 1
			}
		}
		if _, known := numbers[string(signature)]; !known {
			numbers[string(signature)] = byte(len(numbers))
		}
		a.classes[r] = numbers[string(signature)]
		s.budget -= len(signature) / 4
	}
	return a.classes
}

// distinct returns one character of an alphabet for each set of characters that no automaton tells apart.
func (s *searcher) distinct(alphabet string, automata []*automaton) (characters []rune) {
	var seen set[string]
	for _, r := range alphabet {
		signature := make([]byte, len(automata))
		for i, a := range automata {
			signature[i] = s.classesOf(a)[r]
		}
		if !seen.has(string(signature)) {
			seen.add(string(signature))
			characters = append(characters, r)
		}
	}
	s.budget -= len(alphabet) * len(automata)
	return characters
}

// progress is a text with the state of each automaton after it.
type progress struct {
	text   string
	last   rune
	states [][]uint32
}

func (p progress) key() string {
	var key []byte
	if syntax.IsWordChar(p.last) {
		key = append(key, 1)
	}
	for _, state := range p.states {
		key = binary.BigEndian.AppendUint32(key, uint32(len(state)))
		for _, at := range state {
			key = binary.BigEndian.AppendUint32(key, at)
		}
	}
	return string(key)
}

// find returns a shortest text that matches all of some patterns and none of some others. If it has to give up, it
// assumes that there is one, and returns no example.
func (s *searcher) find(alphabet string, all, none []string) (example string, exists bool) {
	var automata []*automaton
	first := progress{last: boundary}
	for _, pattern := range slices.Concat(all, none) {
		automata = append(automata, s.automatonOf(pattern))
		first.states = append(first.states, s.automatonOf(pattern).start())
	}
	characters := s.distinct(alphabet, automata)
	var seen set[string]
	for queue := []progress{first}; len(queue) > 0; queue = queue[1:] {
		if s.isAnswer(automata, len(all), queue[0]) {
			return queue[0].text, true
		}
		if len(seen) > maxStates || s.budget < 0 {
			return "", true
		}
		for _, r := range characters {
			if next, alive := s.extend(automata, len(all), queue[0], r); alive && !seen.has(next.key()) {
				seen.add(next.key())
				queue = append(queue, next)
			}
		}
	}
	return "", false
}

// isAnswer reports whether exactly the first automata, which are required, accept a text.
func (s *searcher) isAnswer(automata []*automaton, required int, p progress) bool {
	for i, a := range automata {
		if _, accepts := s.step(a, p.states[i], p.last, boundary); accepts != (i < required) {
			return false
		}
	}
	return true
}

// extend appends a character. It reports whether the required automata can still accept.
func (s *searcher) extend(automata []*automaton, required int, p progress, r rune) (next progress, alive bool) {
	for i, a := range automata {
		state, _ := s.step(a, p.states[i], p.last, r)
		if i < required && len(state) == 0 {
			return progress{}, false
		}
		next.states = append(next.states, state)
	}
	next.text = p.text + string(r)
	next.last = r
	return next, true
}
