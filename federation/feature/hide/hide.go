// Package hide keeps the values that routes, policies and health checks have for headers and query parameters from the
// web page and from the role viewer. Any of them can be a credential, whatever its name.
package hide

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/internal/api/pb"
)

// Mark replaces a value.
const Mark = "(hidden)"

// beforeValue matches a message up to where it may quote a value. Validation names the field and then quotes what
// it found, and an xDS client may repeat any part of the configuration that it rejects.
var beforeValue = regexp.MustCompile(`(?:\.value: |keeps its previous configuration: )[^"]*"`)

// InMessage cuts a message off at the first such quotation. Its end cannot be told if the message was shortened.
func InMessage(message string) string {
	if at := beforeValue.FindStringIndex(message); at != nil {
		return message[:at[1]-1] + Mark
	}
	return message
}

// beforeDescribedValue matches the description of a match or of a filter up to its value.
var beforeDescribedValue = regexp.MustCompile(`(?:header|query parameter) \S+(?::| is| matches) `)

// inDescription cuts a text off at the first value that it describes or quotes.
func inDescription(text string) string {
	if at := beforeDescribedValue.FindStringIndex(text); at != nil {
		text = text[:at[1]] + Mark
	}
	return InMessage(text)
}

// InAudit removes the content of a written object from an entry, unless its kind has no headers.
func InAudit(e *pb.AuditEntry) {
	plain := []catalog.ObjectKind{catalog.KindPolicy, catalog.KindEvacuation, catalog.KindExportRule, maintenance.StoredAs,
		catalog.KindScopedEvacuation, catalog.KindFailbackRelease, catalog.KindPrimary}
	kind, _, _ := strings.Cut(e.GetSubject(), "/")
	if strings.HasPrefix(e.GetDetail(), "{") && !slices.Contains(plain, catalog.ObjectKind(kind)) {
		e.Detail = ""
	}
}

var (
	// aboutHeaders matches the fields of our specs and of Envoy's API below which such values are.
	aboutHeaders = regexp.MustCompile(`(?i)header|^query|^descriptor`)
	// holdsValue matches the fields below these that have a value, or a part of it.
	holdsValue = regexp.MustCompile(`(?i)^(?:value|descriptor_?value|regex|(?:exact|prefix|suffix|contains)(?:_?match)?)$`)
)

// inJSON returns a spec or an xDS resource without the values. It returns a document without any unchanged.
func inJSON(document []byte) ([]byte, error) {
	if len(document) == 0 {
		return document, nil
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	if !inValue(value, false) {
		return document, nil
	}
	return json.Marshal(value)
}

// inValue changes decoded JSON in place, and reports whether it has. below is true below a field about headers.
func inValue(value any, below bool) (changed bool) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			changed = inValue(item, below) || changed
		}
	case map[string]any:
		if name, _ := v["name"].(string); below && strings.HasPrefix(name, ":") { // Envoy matches methods and hosts like headers
			return false
		}
		for key, field := range v {
			changed = inField(v, key, field, below) || changed
		}
	}
	return changed
}

func inField(object map[string]any, key string, field any, below bool) bool {
	if _, isText := field.(string); isText && below && holdsValue.MatchString(key) {
		object[key] = Mark
		return true
	}
	changed := false
	if byName, isMap := field.(map[string]any); isMap && key == "headers" { // those of a health check
		for name, value := range byName {
			if _, isText := value.(string); isText {
				byName[name] = Mark
				changed = true
			}
		}
	}
	return inValue(field, below || aboutHeaders.MatchString(key)) || changed
}
