package kinds

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// JSONAsYAML returns a YAML document in block style, with the fields in their order.
func JSONAsYAML(data []byte) ([]byte, error) { return writeYAML(data, false) }

// JSONAsCompactYAML is like [JSONAsYAML], but does not indent a list below its key.
func JSONAsCompactYAML(data []byte) ([]byte, error) { return writeYAML(data, true) }

func writeYAML(data []byte, compact bool) ([]byte, error) {
	w := yamlWriter{in: jsontext.NewDecoder(bytes.NewBuffer(data)), compact: compact}
	err := w.value("", "")
	return w.out.Bytes(), err
}

// yamlWriter converts JSON token by token. The YAML library would need most of the time of "federator get all".
type yamlWriter struct {
	in      *jsontext.Decoder
	out     bytes.Buffer
	compact bool
}

// value converts one value, and ends its line. indent is that of its further lines, and gap is a space if it follows a key.
func (w *yamlWriter) value(indent, gap string) error {
	token, err := w.in.ReadToken()
	if err != nil {
		return err
	}
	kind := token.Kind()
	switch {
	case kind == '"':
		w.out.WriteString(gap + yamlString(token.String(), indent) + "\n")
		return nil
	case kind != '{' && kind != '[':
		w.out.WriteString(gap + token.String() + "\n")
		return nil
	case w.atEnd():
		w.out.WriteString(gap + kind.String() + w.in.PeekKind().String() + "\n")
	case gap != "":
		if kind == '[' && w.compact {
			indent = indent[len("  "):]
		}
		w.out.WriteString("\n" + indent)
	}
	for deeper := indent + "  "; !w.atEnd(); {
		if kind == '[' {
			w.out.WriteString("- ")
			err = w.value(deeper, "")
		} else if err = w.key(indent); err == nil {
			err = w.value(deeper, " ")
		}
		if err != nil {
			return err
		}
		if !w.atEnd() {
			w.out.WriteString(indent)
		}
	}
	_, err = w.in.ReadToken()
	return err
}

func (w *yamlWriter) atEnd() bool { return w.in.PeekKind() == '}' || w.in.PeekKind() == ']' }

func (w *yamlWriter) key(indent string) error {
	token, err := w.in.ReadToken()
	key := yamlString(token.String(), "")
	if len(key) > 1000 { // YAML limits the length of a key without this mark
		key = "? " + key + "\n" + indent
	}
	w.out.WriteString(key + ":")
	return err
}

// yamlString quotes a text if necessary. Several lines become a block with the indentation, unless that is empty.
func yamlString(text, indent string) string {
	if isPlain(text) {
		return text
	}
	unusual := func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }
	if text == "" || text == "<<" || strings.ContainsFunc(text, unusual) || strings.TrimLeft(text, " \n") != text {
		return strconv.Quote(text) // YAML has all of Go's escapes
	}
	if !strings.Contains(text, "\n") {
		quoted, _ := yaml.Marshal(text) // it accepts every string
		return strings.TrimSuffix(string(quoted), "\n")
	}
	lines, endsLine := strings.CutSuffix(text, "\n")
	if indent == "" || strings.Contains(lines+"\n", " \n") || strings.HasSuffix(lines, "\n") {
		return strconv.Quote(text)
	}
	block := strings.ReplaceAll("\n"+lines, "\n", "\n"+indent)
	block = strings.ReplaceAll(block, "\n"+indent+"\n", "\n\n")
	if endsLine {
		return "|" + block
	}
	return "|-" + block
}

// isPlain accepts the usual names, addresses and durations, which no version of YAML reads as anything but a string.
func isPlain(text string) bool {
	isLetter := func(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r == '_' || r == '/' }
	isSpecial := func(r rune) bool { return !isLetter(r) && (r < '-' || r > ':') } // between those are the period and the digits
	switch {
	case text == "" || strings.ContainsFunc(text, isSpecial) || strings.HasSuffix(text, ":"):
		return false
	case '0' <= text[0] && text[0] <= '9':
		return strings.Count(text, ".") == 3 || strings.HasSuffix(text, "s")
	}
	return isLetter(rune(text[0])) && (len(text) > len("false") || !slices.Contains(yamlKeywords, strings.ToLower(text)))
}

var yamlKeywords = []string{"y", "n", "yes", "no", "on", "off", "true", "false", "null"}
