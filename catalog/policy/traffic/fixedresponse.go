package traffic

import (
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxFixedBody is Envoy's limit for the body of a route's own response.
	maxFixedBody    = 4096
	maxFixedHeaders = 16
)

// FixedResponse is an answer that the caller's Envoy or the gateway gives in place of the service.
type FixedResponse struct {
	// When is Always, the default, or Unavailable. Unavailable means that the service has no endpoint, that none accepts a
	// connection, or that the circuit breaker overflows. It never replaces an answer of the service.
	// +kubebuilder:validation:Enum=Always;Unavailable
	When string `json:"when,omitempty"`
	// Status is the HTTP status. A gRPC call gets the corresponding gRPC status, with the body as its message.
	// +kubebuilder:validation:Minimum=200
	// +kubebuilder:validation:Maximum=599
	Status uint32 `json:"status"`
	// Headers are those of the response. The default of Content-Type is text/plain.
	// +kubebuilder:validation:MaxItems=16
	Headers []FixedHeader `json:"headers,omitempty"`
	// Body is a text of at most 4,096 bytes.
	// +kubebuilder:validation:MaxLength=4096
	Body string `json:"body,omitempty"`
}

// FixedHeader is a header of a [FixedResponse].
type FixedHeader struct {
	// Name is the name of the header.
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name"`
	// Value is its literal value.
	// +kubebuilder:validation:MaxLength=256
	Value string `json:"value"`
}

// IsFallback reports whether the response is given only while the service is unavailable.
func (f *FixedResponse) IsFallback() bool { return f.When == "Unavailable" }

// WhyRequestsFail is that of the rule's action, unless the rule exists only to give a fixed response.
func (r *Rule) WhyRequestsFail() string {
	if r.Policy.FixedResponse != nil && len(r.Backends) == 0 {
		return ""
	}
	return r.Action.WhyRequestsFail()
}

func (v *policyErrors) fixedResponse(f *FixedResponse) {
	if f == nil {
		return
	}
	if f.When != "" && f.When != "Always" && !f.IsFallback() {
		v.add("fixedResponse.when", "expected Always or Unavailable, found %.100q", f.When)
	}
	if f.Status == 0 {
		v.add("fixedResponse.status", "required; expected an HTTP status from 200 to 599")
	} else {
		v.number("fixedResponse.status", &f.Status, 200, 599)
	}
	switch {
	case len(f.Body) > maxFixedBody:
		v.add("fixedResponse.body", "expected at most %d bytes, found %d", maxFixedBody, len(f.Body))
	case !utf8.ValidString(f.Body):
		v.add("fixedResponse.body", "expected text in UTF-8")
	case f.Body != "" && (f.Status == 204 || f.Status == 304):
		v.add("fixedResponse.body", "a response with status %d has no body", f.Status)
	}
	if len(f.Headers) > maxFixedHeaders {
		v.add("fixedResponse.headers", "expected at most %d headers, found %d", maxFixedHeaders, len(f.Headers))
		return
	}
	ofEnvoy := []string{"host", "connection", "content-length", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade"}
	for i, h := range f.Headers {
		at := indexed("fixedResponse.headers", i)
		v.text(at+".name", h.Name, policyToken, "the name of a header")
		v.text(at+".value", h.Value, policyText, "at most 256 printable ASCII characters, without a space at either end")
		switch name := strings.ToLower(h.Name); {
		case slices.Contains(ofEnvoy, name), strings.HasPrefix(name, "x-federator-"):
			v.add(at+".name", "Envoy sets %.100s itself; remove it", h.Name)
		case slices.ContainsFunc(f.Headers[:i], func(other FixedHeader) bool { return strings.EqualFold(other.Name, name) }):
			v.add(at+".name", "%.100s is given twice; separate its values with commas", h.Name)
		}
	}
}
