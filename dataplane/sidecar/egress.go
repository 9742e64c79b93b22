package sidecar

import (
	"net/netip"
	"slices"
	"strings"
)

// Egress is the effect of a namespace's egress policies. The zero value allows every call.
type Egress struct {
	// Enforced is nil unless a policy denies by default. DryRun is nil unless a dry run would deny more.
	Enforced, DryRun *EgressRules
}

// EgressRules deny every call to the outside that none of their exceptions matches.
type EgressRules struct {
	// Policies are the names of the policies that they come from, in order. See [EgressPolicyRef].
	Policies []string
	Allow    []EgressException
	// Services are the names of the allowed external services, in order. "*" stands for all of the namespace.
	Services []string
}

// EgressPolicyRef returns how messages refer to one of [EgressRules.Policies]. The name of a default already has its kind.
func EgressPolicyRef(namespace, name string) string {
	if strings.Contains(name, "/") {
		return name
	}
	return "egresspolicy/" + namespace + "/" + name
}

// EgressException allows the calls to one network.
type EgressException struct {
	Network netip.Prefix
	// Ports are in order. None means all.
	Ports []uint16
}

// Allows reports whether the rules allow a call. Nil rules allow all.
func (r *EgressRules) Allows(to netip.AddrPort) bool {
	return r == nil || slices.ContainsFunc(r.Allow, func(e EgressException) bool {
		return e.Network.Contains(to.Addr()) && e.HasPort(to.Port())
	})
}

// AllowsNetwork reports whether one exception allows the calls to a port of a whole network. Nil rules allow all.
func (r *EgressRules) AllowsNetwork(network netip.Prefix, port uint16) bool {
	return r == nil || slices.ContainsFunc(r.Allow, func(e EgressException) bool {
		return e.Network.Bits() <= network.Bits() && e.Network.Contains(network.Addr()) && e.HasPort(port)
	})
}

// AllowsService reports whether the rules allow an external service by its name. Nil rules allow all.
func (r *EgressRules) AllowsService(name string) bool {
	return r == nil || slices.Contains(r.Services, name) || slices.Contains(r.Services, "*")
}

// HasPort reports whether the exception applies to a port.
func (e EgressException) HasPort(port uint16) bool {
	return len(e.Ports) == 0 || slices.Contains(e.Ports, port)
}
