// Package redact removes the values in which users may have put credentials from JSON documents.
package redact

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

// Mark replaces what was removed.
const Mark = "REDACTED"

// url matches a URL up to its host, and all that follows. Webhooks have their secret in the path.
var url = regexp.MustCompile(`(?i)\b([a-z][a-z0-9+.-]*://)(?:[^\s/"]*@)?([^\s/?#"]*)([^\s"]*)`)

// JSON returns an indented copy of a document without the values of headers and query parameters,
// and with every URL cut after its host. SPIFFE IDs are kept.
func JSON(document []byte) ([]byte, error) {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	out, err := json.MarshalIndent(walk(value, ""), "", "  ")
	return append(out, '\n'), err
}

// walk redacts a value in place. key is the name of the field that holds it.
func walk(value any, key string) any {
	switch v := value.(type) {
	case map[string]any:
		for name, field := range v {
			if _, isText := field.(string); isText && (name == "value" || key == "headers" && name != "name" && name != "type") {
				v[name] = Mark
			} else {
				v[name] = walk(field, name)
			}
		}
	case []any:
		for i := range v {
			v[i] = walk(v[i], key)
		}
	case string:
		return Text(v)
	}
	return value
}

// Text cuts every URL after its host, and removes its user and password.
func Text(text string) string {
	return url.ReplaceAllStringFunc(text, func(found string) string {
		parts := url.FindStringSubmatch(found)
		switch {
		case strings.EqualFold(parts[1], "spiffe://"):
			return found
		case len(parts[3]) > 1:
			return parts[1] + parts[2] + "/" + Mark
		}
		return parts[1] + parts[2] + parts[3]
	})
}
