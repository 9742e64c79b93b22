package cause

import (
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// Call is the traffic of one caller to one place, without its methods and paths.
type Call struct {
	// Caller is a SPIFFE ID.
	Caller           string
	Local            bool
	Service, Version catalog.ServiceName
	// Cluster is that of the endpoints. Port is that of the service, or 0 if it is unknown.
	Cluster string
	Port    uint16
	// Encrypted is true if the caller is known to have shown its identity. It always does so on a strict port.
	Encrypted bool
}

// services returns the service that was called and its version, as far as they exist.
func (c Call) services(v *ir.View) (all []*ir.Service) {
	for _, name := range slices.Compact([]catalog.ServiceName{c.Service, c.Version}) {
		s := v.Service(name)
		if local := v.Local.Service(name, ""); local != nil && (c.Local || s == nil) {
			s = local
		}
		if s != nil && name.Namespace == c.Version.Namespace { // no other namespace decides who can call a server
			all = append(all, s)
		}
	}
	return all
}

// Denial names the rules of the current policies that deny some requests of a call. always is true if they deny all of them.
func Denial(v *ir.View, c Call) (rule string, always bool) {
	var rules []string
	for _, s := range c.services(v) {
		ports := s.Ports
		if c.Port != 0 && s.Name == c.Service {
			ports = []catalog.Port{s.Input.Service.TCPPort(c.Port)}
		}
		var ofService []string
		everyPort := len(ports) > 0
		for _, p := range ports {
			port := serverport.OfService(s.Input.Service, p, s.Input.Conditions, v.TrustDomain, c.Cluster)
			caller := c.Caller
			if !c.Encrypted && !port.Strict() {
				caller = ""
			}
			found, all := port.DenyingRules(caller)
			ofService = append(ofService, found...)
			everyPort = everyPort && all
		}
		if everyPort {
			return oneOf(ofService), true
		}
		rules = append(rules, ofService...)
	}
	return oneOf(rules), false
}

// Limits names the policies whose rate limits apply to a call.
func Limits(v *ir.View, c Call) string {
	var rules []string
	add := func(policy traffic.Effective) {
		if len(policy.RateLimits) > 0 {
			rules = append(rules, "rateLimits of "+policy.Sources["rateLimits"].Origin.String())
		}
	}
	for _, s := range c.services(v) {
		if config := s.Input.Service.Traffic; config != nil {
			add(config.Policy)
			for i := range config.Rules {
				add(config.Rules[i].Policy)
			}
		}
	}
	return oneOf(rules)
}

func oneOf(rules []string) string {
	slices.Sort(rules)
	return Printable(strings.Join(slices.Compact(rules), " or "))
}

// Printable returns a copy of a rule that a [signals.Key] can have.
func Printable(rule string) string {
	return strings.Clone(brief.Clip(brief.ASCII(rule), signals.MaxRuleBytes, "..."))
}
