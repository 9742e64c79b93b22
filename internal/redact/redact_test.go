package redact

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestJSON(t *testing.T) {
	for document, want := range map[string]string{
		`{"set":[{"name":"authorization","value":"Bearer s"}]}`:  `{"set":[{"name":"authorization","value":"REDACTED"}]}`,
		`{"headers":{"X-Key":"s"},"port":18446744073709551615}`:  `{"headers":{"X-Key":"REDACTED"},"port":18446744073709551615}`,
		`{"headers":[{"name":"x","type":"Exact","value":"s"}]}`:  `{"headers":[{"name":"x","type":"Exact","value":"REDACTED"}]}`,
		`["https://user:p@ss@host:9090", "http://host/"]`:        `["https://host:9090","http://host/"]`,
		`"alarm https://host/hook/s?token=s failed"`:             `"alarm https://host/REDACTED failed"`,
		`"HTTP://host?token=s and spiffe://acme/ns/shop/sa/web"`: `"HTTP://host/REDACTED and spiffe://acme/ns/shop/sa/web"`,
	} {
		redacted, err := JSON([]byte(document))
		var got bytes.Buffer
		if err != nil || json.Compact(&got, redacted) != nil || got.String() != want {
			t.Errorf("%s: got %s and error %v, want %s", document, &got, err, want)
		}
	}
}
