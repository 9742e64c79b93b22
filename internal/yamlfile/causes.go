package yamlfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxCauses limits how many lines are blamed for one cause.
const maxCauses = 20

// Explained replaces the errors of a file with their cause, if the cause is hard to see: invalid
// UTF-8, a tab, a no-break space, curly quotes, a Markdown fence, a merge conflict marker or an
// unrendered template. Other errors on the same line are dropped. If mistakes is empty, it looks
// for the reason why the file is not valid YAML.
func Explained(data []byte, mistakes []Mistake) []Mistake {
	if len(mistakes) > 0 && hasUTF16Mark(data) { // it could be read
		return mistakes
	}
	if what := Unreadable(data); what != "" {
		return []Mistake{{Line: 1, Column: 1, Reason: what}}
	}
	causes := causesOf(data)
	if len(mistakes) > 0 { // what stands elsewhere was read, and is text
		causes = slices.DeleteFunc(causes, func(c Mistake) bool {
			return !slices.ContainsFunc(mistakes, func(m Mistake) bool { return m.Line == c.Line || m.Line+1 == c.Line })
		})
	}
	if len(causes) == 0 {
		return mistakes
	}
	blamed := map[int]bool{}
	for _, c := range causes {
		blamed[c.Line] = true
	}
	r := Reader{mistakes: causes}
	for _, m := range mistakes {
		if !blamed[m.Line] {
			r.mistakes = append(r.mistakes, m)
		}
	}
	return r.Mistakes()
}

// cause detects one kind of hidden error. find returns its zero-based column, or -1.
type cause struct {
	find func(line string) int
	say  func(line string, at int) string
}

func causes() []cause {
	always := func(text string) func(string, int) string { return func(string, int) string { return text } }
	return []cause{
		{invalid, func(line string, at int) string {
			return fmt.Sprintf("byte 0x%02x is not UTF-8: save the file as UTF-8 (in an editor: save with encoding, UTF-8)", line[at])
		}},
		{fence, always("a Markdown fence: delete the lines with ```, which only mark the text as code")},
		{conflict, always("the mark of a merge conflict: keep one of the two versions, and delete the lines with <<<<<<<, ======= and >>>>>>>")},
		{template, always("a template that was not filled in: render the template and pass the result")},
		{tab, always("indented with a tab: YAML requires spaces, so replace the tab with spaces")},
		{oddSpace, func(line string, at int) string {
			r, _ := utf8.DecodeRuneInString(line[at:])
			return fmt.Sprintf("a no-break space or another space that YAML does not accept (%U), probably copied from a web page or chat: type a normal space", r)
		}},
		{curlyQuote, always(`curly quotes, probably from a word processor: type straight quotes (")`)},
		{control, func(line string, at int) string {
			return fmt.Sprintf("a control character (0x%02x), which is not allowed in YAML: delete it, or restore the file", line[at])
		}},
	}
}

// causesOf looks at every line for what cannot be seen.
func causesOf(data []byte) []Mistake {
	all := causes()
	found := make([]int, len(all))
	var out []Mistake
	number := 0
	for line := range strings.Lines(string(bytes.TrimPrefix(data, []byte("\ufeff")))) {
		number++
		for i, c := range all {
			if i > 0 && strings.HasPrefix(strings.TrimSpace(line), "#") {
				break // in a comment only its bytes count
			}
			if at := c.find(line); at >= 0 {
				if found[i]++; found[i] <= maxCauses {
					out = append(out, Mistake{Line: number, Column: at + 1, Reason: c.say(line, at)})
				}
				break
			}
		}
	}
	return out
}

func invalid(line string) int {
	for i, r := range line {
		if r == utf8.RuneError && !strings.HasPrefix(line[i:], "\ufffd") {
			return i
		}
	}
	return -1
}

func fence(line string) int {
	if strings.HasPrefix(strings.TrimSpace(line), "```") {
		return strings.Index(line, "```")
	}
	return -1
}

func conflict(line string) int {
	if strings.HasPrefix(line, "<<<<<<< ") || strings.HasPrefix(line, ">>>>>>> ") {
		return 0
	}
	return -1
}

// template finds a template marker at the start of a line or a value.
func template(line string) int {
	for _, sign := range []string{"{{", "{%"} {
		at := strings.Index(line, sign)
		if at < 0 {
			continue
		}
		if before := strings.TrimSpace(line[:at]); before == "" || strings.ContainsAny(before[len(before)-1:], ":-,[{") {
			return at
		}
	}
	return -1
}

// tab finds a tab in the indentation of a line that is not blank.
func tab(line string) int {
	text := strings.TrimLeft(line, " \t-")
	if strings.TrimSpace(text) == "" {
		return -1
	}
	return strings.IndexByte(line[:len(line)-len(text)], '\t')
}

// oddSpace finds a non-ASCII space in the indentation, after YAML punctuation, or at the end of a
// line, where it would become part of the value.
func oddSpace(line string) int {
	line = strings.TrimRight(line, "\r\n")
	before := '\n'
	for i, r := range line {
		if odd(r) && (strings.ContainsRune("\n:-,[{", before) || strings.TrimFunc(line[i:], blank) == "") {
			return i
		}
		if !blank(r) || before != '\n' {
			before = r
		}
	}
	return -1
}

func odd(r rune) bool {
	return r > unicode.MaxASCII && (unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff')
}

func blank(r rune) bool { return odd(r) || unicode.IsSpace(r) }

// curlyQuote finds a curly quote at the start of a value.
func curlyQuote(line string) int {
	at := strings.IndexAny(line, "“”„‘’")
	if at <= 0 || !strings.ContainsAny(line[at-1:at], " :-,[{") {
		return -1
	}
	return at
}

func control(line string) int {
	return strings.IndexFunc(line, func(r rune) bool { return r < ' ' && !strings.ContainsRune("\t\r\n", r) || r == 0x7f })
}
