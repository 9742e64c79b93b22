package yamlfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

// jsonEscape matches the escapes of JSON that the YAML library rejects: a slash and a UTF-16
// surrogate pair. It also matches an escaped backslash, so that the text after one is not misread.
var jsonEscape = regexp.MustCompile(`\\[\\/]|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)

// jsonAsYAML rewrites JSON objects or arrays that follow each other, as jq prints them, as YAML documents. The
// lines keep their numbers if each begins a line. Any other input is returned as it is.
func jsonAsYAML(text []byte) []byte {
	const space = " \t\r\n"
	decoder := json.NewDecoder(bytes.NewReader(text))
	var out []byte
	for at := 0; len(bytes.TrimLeft(text[at:], space)) > 0; {
		start := len(text) - len(bytes.TrimLeft(text[at:], space))
		if text[start] != '{' && text[start] != '[' || decoder.Decode(new(json.RawMessage)) != nil {
			return text
		}
		out = append(out, bytes.Repeat([]byte("\n"), bytes.Count(text[at:start], []byte("\n")))...)
		if at > 0 {
			if !bytes.HasSuffix(out, []byte("\n")) {
				out = append(out, '\n')
			}
			out = append(out, "--- "...)
		}
		at = int(decoder.InputOffset())
		out = append(out, text[start:at]...)
	}
	if out == nil {
		return text
	}
	return jsonEscape.ReplaceAllFunc(out, func(escape []byte) []byte {
		var character string
		if json.Unmarshal(fmt.Appendf(nil, `"%s"`, escape), &character) != nil {
			return escape
		}
		return []byte(strings.ReplaceAll(character, `\`, `\\`))
	})
}
