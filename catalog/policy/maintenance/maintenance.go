// Package maintenance says which endpoints an operator has taken out of service.
package maintenance

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unicode"

	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	// StoredAs is the kind of the replicated object that holds a [Spec].
	StoredAs = "maintenance"

	maxEndpoint, maxReason = 253, 256
)

// Spec selects endpoints of one cluster.
type Spec struct {
	// Endpoint is an address, an ID or a host name.
	Endpoint string `json:"endpoint"`
	// Service is NAMESPACE/NAME. Empty means every service, and so the whole machine.
	Service string `json:"service,omitempty"`
	// Cluster may be left out if only one cluster has such an endpoint. With it, the endpoint does not have to exist yet.
	Cluster string `json:"cluster,omitempty"`
	// Reason is required, and is one line of at most 256 bytes.
	Reason string `json:"reason"`
	// Until is when the endpoints return, such as 2030-01-31T18:00:00Z, by the clocks of most replicas. The default is never.
	Until time.Time `json:"until,omitzero"`
	// CloseConnections makes the machines of the endpoints close their kept connections.
	CloseConnections bool `json:"closeConnections,omitempty" protocol:"22"`
	// CloseAllAfter also closes them during a call, after this time.
	CloseAllAfter traffic.Duration `json:"closeAllAfter,omitempty" protocol:"24"`
}

// ValidateEndpoint reports a problem in [Spec.Endpoint].
func ValidateEndpoint(endpoint string) error {
	if endpoint == "" || len(endpoint) > maxEndpoint || strings.ContainsFunc(endpoint, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("expected an address, an ID or a host name of at most %d ASCII characters, found %.60q", maxEndpoint, endpoint)
	}
	return nil
}

// ValidateReason reports a problem in [Spec.Reason].
func ValidateReason(reason string) error {
	switch {
	case strings.TrimSpace(reason) == "":
		return errors.New("expected a reason, which tells others why the endpoints are out of service")
	case len(reason) > maxReason:
		return fmt.Errorf("expected at most %d bytes, found %d", maxReason, len(reason))
	case strings.ContainsFunc(reason, unicode.IsControl):
		return errors.New("expected one line of text without control characters")
	}
	return nil
}

// Canonical returns the one spelling of an address, and any other text unchanged.
func Canonical(endpoint string) string {
	if address, err := netip.ParseAddr(endpoint); err == nil {
		return address.Unmap().String()
	}
	return endpoint
}

// Expired reports whether the endpoints have returned.
func (s *Spec) Expired(now time.Time) bool { return !s.Until.IsZero() && !now.Before(s.Until) }

// Entry is a stored [Spec]. It is never changed.
type Entry struct {
	Spec
	Name string
	// Written, Region and Actor describe the last write.
	Written       time.Time
	Region, Actor string
}

// String describes the entry, as a phrase that follows "in maintenance".
func (e *Entry) String() string {
	until := ""
	if !e.Until.IsZero() {
		until = " until " + e.Until.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("since %s%s: %s", e.Written.UTC().Format(time.RFC3339), until, e.Reason)
}
