package automaton

import (
	"regexp/syntax"
	"slices"
)

// program is a compiled expression.
type program struct {
	*syntax.Prog
	// visited has, for each instruction, the last round that has reached it.
	visited []int
	round   int
	// classes has a number for each character of [Value], which is the same for those that no instruction tells apart.
	classes map[rune]byte
}

func (s *Searcher) compile(expression string) *program {
	if p := s.programs[expression]; p != nil {
		return p
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return s.compile(".*")
	}
	compiled, _ := syntax.Compile(parsed.Simplify()) // it never fails
	if s.programs == nil {
		s.programs = map[string]*program{}
	}
	s.Budget -= len(compiled.Inst)
	s.programs[expression] = &program{Prog: compiled, visited: make([]int, len(compiled.Inst))}
	return s.programs[expression]
}

// machine runs several expressions in step.
type machine struct {
	*Searcher
	running []*program
}

// start returns a machine, and its state after a text.
func (s *Searcher) start(expressions []string, text string) (machine, state) {
	m := machine{Searcher: s}
	current := state{text: text, last: boundary}
	for i, expression := range expressions {
		m.running = append(m.running, s.compile(expression))
		current.threads = append(current.threads, newThread(i, uint32(m.running[i].Start)))
	}
	for _, r := range text {
		current.threads = m.step(current, r)
		current.last = r
	}
	return m, current
}

// step returns the threads after a character. At the boundary, it returns one for each expression that matches.
func (m machine) step(from state, next rune) (after []thread) {
	context := syntax.EmptyOpContext(from.last, next)
	var visit func(expression int, at uint32)
	visit = func(expression int, at uint32) {
		p := m.running[expression]
		if p.visited[at] == p.round {
			return
		}
		p.visited[at] = p.round
		m.Budget--
		switch instruction := &p.Inst[at]; instruction.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			visit(expression, instruction.Out)
			visit(expression, instruction.Arg)
		case syntax.InstCapture, syntax.InstNop:
			visit(expression, instruction.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(instruction.Arg)&^context == 0 {
				visit(expression, instruction.Out)
			}
		case syntax.InstMatch:
			if next == boundary {
				after = append(after, newThread(expression, at))
			}
		default:
			if next != boundary && instruction.MatchRune(next) {
				after = append(after, newThread(expression, instruction.Out))
			}
		}
	}
	for i, t := range from.threads {
		if i == 0 || from.threads[i-1].expression() != t.expression() { // two expressions may share their program
			m.running[t.expression()].round++
		}
		visit(t.expression(), uint32(t))
	}
	slices.Sort(after)
	return slices.Compact(after)
}

func (s *Searcher) classesOf(p *program) map[rune]byte {
	if p.classes != nil {
		return p.classes
	}
	p.classes = map[rune]byte{}
	numbers := map[string]byte{}
	for _, r := range Value {
		signature := make([]byte, len(p.Inst))
		for i := range p.Inst {
			if instruction := &p.Inst[i]; instruction.Op == syntax.InstEmptyWidth && syntax.IsWordChar(r) || instruction.MatchRune(r) {
				signature[i] = 1
			}
		}
		if _, known := numbers[string(signature)]; !known {
			numbers[string(signature)] = byte(len(numbers))
		}
		p.classes[r] = numbers[string(signature)]
		s.Budget -= len(signature) / 4
	}
	return p.classes
}

// distinct returns one character of an alphabet for each set of characters that no expression tells apart.
func (m machine) distinct(alphabet string) (characters []rune) {
	seen := map[string]bool{}
	for _, r := range alphabet {
		signature := make([]byte, len(m.running))
		for i, p := range m.running {
			signature[i] = m.classesOf(p)[r]
		}
		if !seen[string(signature)] {
			seen[string(signature)] = true
			characters = append(characters, r)
		}
	}
	m.Budget -= len(alphabet) * len(m.running)
	return characters
}
