package agent

import (
	"bytes"
	"encoding/json"
	"io"
	"net/url"
	"strings"
	"testing"
)

// Header values, passwords, and the paths and queries of URLs are removed. Header names, SPIFFE IDs and 64-bit numbers survive.
func TestRedactJSON(t *testing.T) {
	for document, want := range map[string]string{
		`{"set":[{"name":"authorization","value":"Bearer s"}]}`:  `{"set":[{"name":"authorization","value":"REDACTED"}]}`,
		`{"headers":{"X-Key":"s"},"port":18446744073709551615}`:  `{"headers":{"X-Key":"REDACTED"},"port":18446744073709551615}`,
		`{"headers":[{"name":"x","type":"Exact","value":"s"}]}`:  `{"headers":[{"name":"x","type":"Exact","value":"REDACTED"}]}`,
		`["https://user:p@ss@host:9090", "http://host/"]`:        `["https://host:9090","http://host/"]`,
		`"alarm https://host/hook/s?token=s failed"`:             `"alarm https://host/REDACTED failed"`,
		`"HTTP://host?token=s and spiffe://acme/ns/shop/sa/web"`: `"HTTP://host/REDACTED and spiffe://acme/ns/shop/sa/web"`,
	} {
		redacted, err := redactJSON([]byte(document))
		var got bytes.Buffer
		if err != nil || json.Compact(&got, redacted) != nil || got.String() != want {
			t.Errorf("%s: got %s and error %v, want %s", document, &got, err, want)
		}
	}
}

// A drill's alarm can have a secret at the end of its URL. A support bundle has that URL in fields of its own, and quoted in an
// HTTP error. The secret must vanish from both, whatever lies between the host and the secret.
func FuzzNothingAfterTheHostOfAURLRemains(f *testing.F) {
	for _, middle := range []string{
		"/hook/",
		`/query?q=up{job="web"}&token=`,
		"?user=ann@example.org&token=",
		"/alerts?name=high load&token=",
		`/a?b=\"`,
		"/?id=spiffe://a/",
	} {
		f.Add(middle)
	}
	f.Fuzz(func(t *testing.T, middle string) {
		const secret = "hunter2"
		address := "https://host" + middle + secret
		if parsed, err := url.Parse(address); err != nil || parsed.Host != "host" {
			return
		}
		failure := &url.Error{Op: "Get", URL: address, Err: io.ErrUnexpectedEOF}
		document, _ := json.Marshal(map[string]string{"url": address, "prometheus": address, "detail": "alarm a: " + failure.Error()})
		redacted, err := redactJSON(document)
		if err != nil || strings.Contains(string(redacted), secret) || !strings.Contains(string(redacted), failure.Err.Error()) {
			t.Errorf("got %s and error %v, want the reason of the failure without the secret", redacted, err)
		}
	})
}

// The cases are a URL that was truncated inside its password, a URL directly after a SPIFFE ID, and a text with nothing to redact.
func TestRedactText(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://user:cut-off-passw`:                  `Get "https://user/REDACTED`,
		`spiffe://acme/web,https://host/s is silent`:       `spiffe://acme/web,https://host/REDACTED is silent`,
		`found "spiffe://acme/web" at http://[::1]:80: no`: `found "spiffe://acme/web" at http://[::1]:80: no`,
	} {
		if got := redactText(text); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
