package access

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// ServicePort is a TCP port of an exported service.
type ServicePort struct {
	Port
	MTLS bool
}

// Warnings returns where a policy does not do to a service what it seems to.
func (o *Object) Warnings(service traffic.Name, ports []ServicePort) (out []traffic.Condition) {
	warn := func(reason traffic.Reason, format string, args ...any) {
		out = append(out, traffic.Condition{Reason: reason, Message: fmt.Sprintf(format, args...)})
	}
	rules := slices.Concat(o.Policy.Allow, o.Policy.Deny)
	for _, p := range ports {
		applies := func(r Rule) bool { return r.matchesPort(p.Port, true) }
		if !p.MTLS && !o.opensToAll(p.Port) && (o.restricts() || slices.ContainsFunc(rules, applies)) {
			warn(MTLSNotRequired, `port %d of %s does not require mTLS, so its servers cannot identify callers: a rule with callers allows nobody and denies everybody there, and a server that is not listed as an endpoint enforces nothing; run "federator mtls require %s"`, p.Number, service, service)
		}
		portless := func(r Rule) bool { return r.Ports == nil && r.hasHTTPConditions() }
		switch {
		case p.Protocol == Undeclared && slices.ContainsFunc(rules, portless):
			warn(UndeclaredProtocol, "port %d of %s declares no protocol, so Envoy treats it as HTTP to apply methods and paths, and other protocols fail there; set its appProtocol to http, grpc or tcp, or list ports in the rules", p.Number, service)
		case p.Protocol == TCP && slices.ContainsFunc(rules, portless):
			warn(RuleNotApplied, "port %d of %s is declared as TCP, so rules with methods or paths neither allow nor deny anything there; list ports in the rules to say where they apply", p.Number, service)
		}
	}
	return out
}

// opensToAll reports whether the policy allows every request to a port, so that its servers have nothing to enforce.
func (o *Object) opensToAll(p Port) bool {
	denies := func(r Rule) bool { return r.matchesPort(p, true) }
	allowsAll := func(r Rule) bool { return r.matchesPort(p, false) && !r.namesCallers() && !r.hasHTTPConditions() }
	return slices.ContainsFunc(o.Policy.Allow, allowsAll) && !slices.ContainsFunc(o.Policy.Deny, denies)
}

// UnusedEntries returns the ports, callers and methods in a policy's rules that match nothing. ports are
// those of all exported services that it governs.
func (o *Object) UnusedEntries(ports []ServicePort, trustDomain string) (out []traffic.Condition) {
	warn := func(format string, args ...any) {
		if c := (traffic.Condition{Reason: RuleNotApplied, Message: fmt.Sprintf(format, args...)}); !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	for _, rule := range slices.Concat(o.Policy.Allow, o.Policy.Deny) {
		for _, n := range rule.Ports {
			if len(ports) > 0 && !slices.ContainsFunc(ports, func(p ServicePort) bool { return uint32(p.Number) == n }) {
				warn("no service of the policy has TCP port %d; rules name the port of the service, not that of its endpoints", n)
			}
		}
		for _, c := range slices.Concat(rule.Callers, rule.ExceptCallers) {
			if !strings.HasPrefix(c.ID(trustDomain), "spiffe://"+trustDomain+"/") {
				warn("caller %s matches nobody, because servers accept only the trust domain %s", c, trustDomain)
			}
		}
	}
	for _, err := range o.Policy.Warnings() {
		out = append(out, traffic.Condition{Reason: UnknownMethod, Message: err.Error()})
	}
	return out
}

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
