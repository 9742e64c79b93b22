package access

import (
	"slices"
	"strconv"

	"github.com/federator/federator/internal/policy/traffic"
)

// UnknownMethod is the reason of a warning about a method that is probably misspelled.
const UnknownMethod traffic.Reason = "UnknownMethod"

// IstioDryRunAnnotation marks a dry run in Istio. A translated policy may still have it.
const IstioDryRunAnnotation = "istio.io/dry-run"

// DryRunCaveat says why Envoy's log of a dry run can be incomplete. Envoy could move a TCP connection
// to the dry run only by closing it, which would fail the requests in progress.
const DryRunCaveat = "Sidecars apply a dry run to open HTTP connections within a minute, and to others when the caller reconnects. " +
	"An explicit Envoy with --serve applies it only to new connections; restart those Envoys one at a time before you rely on their logs"

// extensionMethods are the widely used HTTP methods that a route cannot match.
var extensionMethods = []string{"COPY", "LOCK", "MKCOL", "MOVE", "PROPFIND", "PROPPATCH", "PURGE", "QUERY", "REPORT", "SEARCH", "UNLOCK"}

// Warnings returns the methods of a valid policy that are probably misspelled. They are not errors,
// because a program may define its own.
func (p *Policy) Warnings() []error {
	known := append(traffic.HTTPMethods(), extensionMethods...)
	unknown := func(rules []Rule) (errs []error) {
		for i, rule := range rules {
			for _, method := range rule.Methods {
				if !slices.Contains(known, method) {
					errs = append(errs, within(strconv.Itoa(i), within("methods", problem("%s is not a standard HTTP method, so it may match no request; check its spelling", method)))...)
				}
			}
		}
		return errs
	}
	return append(within("allow", unknown(p.Allow)), within("deny", unknown(p.Deny))...)
}
