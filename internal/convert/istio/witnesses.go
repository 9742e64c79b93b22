package istio

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
)

// The characters of each part of a request. Letters come first, so that a reported request is easy to read.
const (
	queryAlphabet  = "xabcdefghijklmnopqrstuvwyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~/!$'()*,;=:@[]|^{}\"<>\\`"
	pathAlphabet   = queryAlphabet + "&+%"
	headerAlphabet = pathAlphabet + "?# "

	maxStates = 20_000
)

// automaton runs several regular expressions at once. A thread is the index of an instruction.
type automaton struct {
	instructions []syntax.Inst
	// visited holds, for each instruction, the number of the last search that has reached it.
	visited []int
	search  int
}

// state is where a text leaves the automaton.
type state struct {
	text    string
	threads []uint32
}

// witnesses returns a text for each combination of the expressions that a text can match as a whole, the shortest first.
// So whatever depends only on which of them match is decided for all texts by these few. They all begin with start.
//
// It searches the states of the expressions' deterministic automaton breadth first. If there are too many, it returns
// the texts that it has found, and false.
func (c *conversion) witnesses(expressions []string, start, alphabet string) (texts []string, complete bool) {
	a, first := newAutomaton(expressions)
	for _, r := range start {
		first = a.step(first, r)
	}
	characters := a.distinct(alphabet)
	c.spend(len(a.instructions) * len(alphabet) / 8)
	states := map[string]bool{}
	verdicts := map[string]bool{}
	for queue := []state{first}; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		isWaiting := func(thread uint32) bool { return a.instructions[thread].Op != syntax.InstMatch }
		if verdict := key(slices.DeleteFunc(a.follow(s, -1), isWaiting), false); !verdicts[verdict] {
			verdicts[verdict] = true
			texts = append(texts, s.text)
		}
		if len(states) > maxStates || !c.spend((1+len(s.threads))*len(characters)) {
			return texts, false
		}
		for _, r := range characters {
			next := a.step(s, r)
			if id := key(next.threads, syntax.IsWordChar(r)); !states[id] {
				states[id] = true
				queue = append(queue, next)
			}
		}
	}
	return texts, true
}

func key(threads []uint32, afterWord bool) string {
	slices.Sort(threads)
	id := make([]byte, 1, 1+4*len(threads))
	if afterWord {
		id[0] = 1
	}
	for _, thread := range slices.Compact(slices.Clone(threads)) {
		id = binary.LittleEndian.AppendUint32(id, thread)
	}
	return string(id)
}

// newAutomaton skips an invalid expression, which matches nothing.
func newAutomaton(expressions []string) (a *automaton, first state) {
	a = &automaton{}
	for _, expression := range slices.Compact(slices.Sorted(slices.Values(expressions))) {
		parsed, err := syntax.Parse(expression, syntax.Perl)
		if err != nil {
			continue
		}
		program, _ := syntax.Compile(parsed.Simplify()) // it never fails
		offset := uint32(len(a.instructions))
		first.threads = append(first.threads, offset+uint32(program.Start))
		for _, i := range program.Inst {
			i.Out += offset
			if i.Op == syntax.InstAlt || i.Op == syntax.InstAltMatch {
				i.Arg += offset
			}
			a.instructions = append(a.instructions, i)
		}
	}
	a.visited = make([]int, len(a.instructions))
	return a, first
}

// follow returns the threads that read a character or have matched, if the given character comes next. -1 is the end.
func (a *automaton) follow(s state, next rune) (threads []uint32) {
	previous := rune(-1)
	if s.text != "" {
		previous = rune(s.text[len(s.text)-1])
	}
	a.search++
	for stack := slices.Clone(s.threads); len(stack) > 0; {
		thread := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if a.visited[thread] == a.search {
			continue
		}
		a.visited[thread] = a.search
		switch i := &a.instructions[thread]; i.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			stack = append(stack, i.Out, i.Arg)
		case syntax.InstCapture, syntax.InstNop:
			stack = append(stack, i.Out)
		case syntax.InstEmptyWidth:
			if i.MatchEmptyWidth(previous, next) {
				stack = append(stack, i.Out)
			}
		default:
			threads = append(threads, thread)
		}
	}
	return threads
}

func (a *automaton) step(s state, r rune) state {
	next := state{text: s.text + string(r)}
	for _, thread := range a.follow(s, r) {
		if i := &a.instructions[thread]; i.MatchRune(r) {
			next.threads = append(next.threads, i.Out)
		}
	}
	return next
}

// distinct returns one of each group of characters that no expression tells apart.
func (a *automaton) distinct(alphabet string) (characters []rune) {
	seen := map[string]bool{}
	for _, r := range alphabet {
		var readers []uint32
		for thread := range a.instructions {
			if a.instructions[thread].MatchRune(r) {
				readers = append(readers, uint32(thread))
			}
		}
		if id := key(readers, syntax.IsWordChar(r)); !seen[id] {
			seen[id] = true
			characters = append(characters, r)
		}
	}
	return characters
}
