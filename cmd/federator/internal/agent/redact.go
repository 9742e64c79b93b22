package agent

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

const redactionMark = "REDACTED"

const scheme = `[a-zA-Z][a-zA-Z0-9+.-]*://`

var (
	// urlInText matches a URL up to the next space. One in quotes, as in the errors of net/http, can
	// contain spaces, and ends at its closing quote.
	urlInText = regexp.MustCompile(`"` + scheme + `(?:\\.|[^"\\])*|` + scheme + `\S*`)
	// urlParts finds the scheme, the host and the rest. Webhooks have their secret in the path.
	urlParts = regexp.MustCompile(`(?s)^("?` + scheme + `)(?:[^/?#]*@)?((?:\[[^\]]*\]|[\w.-]*)(?::\d+)?)(.*)`)
)

// redactJSON removes secrets from a document for a support bundle: the values of headers and query parameters, and everything
// after the host of a URL. SPIFFE IDs are kept. The result is indented.
func redactJSON(document []byte) ([]byte, error) {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	out, err := json.MarshalIndent(redactValue(value, ""), "", "  ")
	return append(out, '\n'), err
}

// redactValue redacts a value in place. key is the name of the field that holds it.
func redactValue(value any, key string) any {
	switch v := value.(type) {
	case map[string]any:
		for name, field := range v {
			// Headers are either a list of {name, type, value}, or a map from a header's name to its value.
			mayBeSecret := name == "value" || key == "headers" && name != "name" && name != "type"
			if _, isText := field.(string); isText && mayBeSecret {
				v[name] = redactionMark
			} else {
				v[name] = redactValue(field, name)
			}
		}
	case []any:
		for i := range v {
			v[i] = redactValue(v[i], key)
		}
	case string:
		if key == "url" || key == "prometheus" { // the whole value is one URL, even if it has spaces
			return cutURL(v)
		}
		return redactText(v)
	}
	return value
}

// redactText cuts every URL after its host, and removes its user and password.
func redactText(text string) string { return urlInText.ReplaceAllStringFunc(text, cutURL) }

// cutURL redacts a single URL, which may follow an opening quote.
func cutURL(url string) string {
	parts := urlParts.FindStringSubmatch(url)
	if parts == nil {
		return redactText(url)
	}
	prefix, host, rest := parts[1], parts[2], parts[3]
	switch {
	case strings.EqualFold(strings.TrimPrefix(prefix, `"`), "spiffe://"):
		return prefix + redactText(url[len(prefix):]) // another URL may follow the ID
	case len(rest) > 1: // more than a final slash or punctuation
		return prefix + host + "/" + redactionMark
	}
	return prefix + host + rest
}
