package files

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/federator/federator/internal/textfile"
)

// RepairAdvice lists the remedies for a file that cannot be decoded which lose no data. It
// belongs before any advice that does.
const RepairAdvice = "if the file was edited by hand, correct the mistake and start again, since nothing else is affected; otherwise put back a copy of it"

// DecodeJSON is [json.Unmarshal] for a file that an operator may have edited. Its error names the line of the mistake.
func DecodeJSON(text []byte, into any) error {
	text = textfile.Decode(text)
	var syntax *json.SyntaxError
	var mistyped *json.UnmarshalTypeError
	switch err := json.Unmarshal(text, into); {
	case err == nil:
		return nil
	case len(bytes.TrimSpace(text)) == 0:
		return errors.New("line 1: the file is empty")
	case errors.As(err, &syntax):
		at := min(max(0, int(syntax.Offset)-1), len(text)-1)
		return fmt.Errorf("line %d: %w%s", LineAt(text, at), err, likelyCause(text, at, err.Error()))
	case errors.As(err, &mistyped):
		return fmt.Errorf("line %d: field %s: expected %s, found a JSON %s", LineAt(text, max(0, int(mistyped.Offset)-1)), mistyped.Field, mistyped.Type, mistyped.Value)
	default: // from the decoder of a field, which knows no position
		return fmt.Errorf("a value is invalid: %w", err)
	}
}

// LineAt returns the number of the line with the byte at offset.
func LineAt(text []byte, offset int) int {
	return 1 + bytes.Count(text[:min(offset, len(text))], []byte("\n"))
}

// likelyCause explains the usual mistakes of an edit. The decoder notices a wrong comma only at
// the next token, which is usually on the next line.
func likelyCause(text []byte, at int, message string) string {
	before := bytes.TrimRight(text[:at], " \t\r\n")
	switch found := text[at]; {
	case strings.Contains(message, "unexpected end"):
		return " (a closing bracket or quote is missing, or the file was cut short)"
	case found == '/' || found == '#':
		return " (JSON has no comments)"
	case (found == '}' || found == ']') && bytes.HasSuffix(before, []byte(",")):
		return fmt.Sprintf(" (remove the last comma on line %d)", LineAt(text, len(before)))
	case (found == '"' || found == '{') && (strings.Contains(message, "key:value pair") || strings.Contains(message, "array element")):
		return fmt.Sprintf(" (a comma is probably missing on line %d)", LineAt(text, len(before)))
	}
	return ""
}
