package output

import "bytes"

// The status marks at the start of a line.
const (
	MarkGood    = "✓"
	MarkWarn    = "!"
	MarkBad     = "✗"
	MarkSkipped = "-"
)

// Paint colors the status marks. It must run last: escape sequences would misalign tables, and
// [SafeWriter] would replace them.
func Paint(text []byte) []byte {
	var out bytes.Buffer
	for line := range bytes.Lines(text) {
		for mark, ansiColor := range map[string]string{MarkGood: "32", MarkWarn: "33", MarkBad: "31"} {
			if rest, ok := bytes.CutPrefix(line, []byte(mark+" ")); ok {
				out.WriteString("\x1b[" + ansiColor + "m" + mark + "\x1b[0m ")
				line = rest
				break
			}
		}
		out.Write(line)
	}
	return out.Bytes()
}
