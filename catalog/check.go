package catalog

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// CheckKind is how a health check talks to an endpoint.
type CheckKind string

// The kinds of health check.
const (
	CheckHTTP CheckKind = "http"
	CheckTCP  CheckKind = "tcp"
	CheckGRPC CheckKind = "grpc"
)

// Check describes how the endpoints of a service are probed. It is replicated with the
// endpoint set, because other regions use it to probe a sample of the endpoints when the
// region's replicas are unreachable. Checks can be compared with ==.
type Check struct {
	// Kind is the kind that older releases see, which is TCP whenever Detail is set. [Check.Asks] returns the real kind.
	Kind CheckKind `json:"kind"`
	// Port is the name of the service port to probe; empty means the first port.
	Port string `json:"port,omitempty"`
	// Path and Host are for HTTP: the request path (default "/") and Host header.
	Path string `json:"path,omitempty"`
	Host string `json:"host,omitempty"`
	// Service is the service name in a gRPC health request.
	Service string `json:"service,omitempty"`
	// Interval between probes of one endpoint, and Timeout of one probe.
	Interval time.Duration `json:"interval"`
	Timeout  time.Duration `json:"timeout"`
	// HealthyThreshold and UnhealthyThreshold are how many consecutive probes must agree
	// before an endpoint's health changes, 1 to 10.
	HealthyThreshold   int `json:"healthyThreshold"`
	UnhealthyThreshold int `json:"unhealthyThreshold"`
	// Detail holds the options that require protocol 5. Set it with [Check.Ask].
	Detail CheckDetail `json:"detail,omitzero"`
}

// CheckDetail holds the options that were added in version 5 of the peer protocol. Older replicas ignore them, and a request
// without them could fail on a healthy endpoint. So [Check.Kind] tells those replicas to make a plain TCP check.
type CheckDetail struct {
	// Kind is the real kind of the check.
	Kind CheckKind `json:"kind,omitempty"`
	// TLS makes the check use TLS, and require a CA-signed certificate for ServerName.
	TLS bool `json:"tls,omitempty"`
	// ServerName is by default the host of an HTTP check, and else the endpoint's address.
	ServerName string `json:"serverName,omitempty"`
	// CA holds the trusted certificates in PEM. If it is empty, the system roots are used.
	CA string `json:"ca,omitempty"`
	// SkipVerify accepts any certificate.
	SkipVerify bool `json:"skipVerify,omitempty"`
	// Status is which HTTP statuses are healthy, such as "200-299,401"; see [Statuses].
	Status string `json:"status,omitempty"`
	// Headers are those of an HTTP request, in lines of "Name: value".
	Headers string `json:"headers,omitempty"`
}

// The bounds of a [CheckDetail], in bytes.
const (
	MaxCheckCA      = 16 << 10
	MaxCheckHeaders = 4 << 10
	maxCheckText    = 253
)

// Ask sets the kind and the options of the check. If d has any option, the kind is stored in Detail; see [CheckDetail].
func (c *Check) Ask(kind CheckKind, d CheckDetail) {
	c.Kind, c.Detail = kind, CheckDetail{}
	d.Kind = ""
	if d != (CheckDetail{}) {
		d.Kind = kind
		c.Kind, c.Detail = CheckTCP, d
	}
}

// Asks returns the real kind of the check, as set by [Check.Ask].
func (c *Check) Asks() CheckKind { return cmp.Or(c.Detail.Kind, c.Kind) }

// Validate checks the size limits that apply between regions. The source that writes the check
// validates its content.
func (d *CheckDetail) Validate() error {
	for _, field := range []struct {
		name, text string
		limit      int
		lines      bool
	}{
		{"serverName", d.ServerName, maxCheckText, false}, {"status", d.Status, maxCheckText, false},
		{"ca", d.CA, MaxCheckCA, true}, {"headers", d.Headers, MaxCheckHeaders, true},
	} {
		unprintable := func(r rune) bool { return !unicode.IsPrint(r) && !(field.lines && r == '\n') }
		switch {
		case len(field.text) > field.limit:
			return fmt.Errorf("%s of the check: expected at most %d bytes, found %d", field.name, field.limit, len(field.text))
		case !utf8.ValidString(field.text) || strings.ContainsFunc(field.text, unprintable):
			return fmt.Errorf("%s of the check: expected printable text", field.name)
		}
	}
	return nil
}
