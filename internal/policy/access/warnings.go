package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/internal/policy/traffic"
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
