package xds

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/xds/translate"
)

// Ingress is one Envoy of an ingress gateway. It is never changed.
type Ingress struct {
	Gateway  traffic.Name
	Identity string
	Node     ingress.Node
	// Zone is the one in its bootstrap. It may be empty.
	Zone string
	// UnloadedSecrets are the names of the secrets that it has rejected, or has yet to accept.
	UnloadedSecrets []string
}

// Ingresses returns the Envoys of ingress gateways that have an open stream to this replica and have accepted their
// configuration, in order of their Gateways and addresses. Their Gateway may have been deleted since.
func (s *Server) Ingresses() []Ingress {
	type place struct {
		gateway traffic.Name
		status  netip.AddrPort
	}
	newest := map[place]Ingress{}
	for _, c := range s.connected() {
		if in := c.listed.Load(); in != nil {
			current := *in
			current.UnloadedSecrets = c.unloadedSecrets()
			newest[place{in.Gateway, netip.AddrPortFrom(in.Node.Address, in.Node.StatusPort)}] = current
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b Ingress) int {
		return cmp.Or(a.Gateway.Compare(b.Gateway), a.Node.Address.Compare(b.Node.Address), cmp.Compare(a.Node.StatusPort, b.Node.StatusPort))
	})
}

func (c *client) unloadedSecrets() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Clone(c.ingress.unloaded)
	secrets := &c.subscriptions[translate.SDS]
	for name, have := range secrets.held {
		if secrets.refused[name] != "" || have.version != "" && !secrets.repliedTo(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IngressFaults returns those of the Envoys that have an open stream to this replica.
func (s *Server) IngressFaults() (faults []ingress.Fault) {
	for _, c := range s.connected() {
		faults = append(faults, c.ingressFaults()...)
	}
	return faults
}

func (c *client) ingressFaults() (faults []ingress.Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ingress == nil {
		return nil
	}
	name, node := c.ingress.Gateway, c.ingress.Node
	add := func(cause ingress.Cause, format string, args ...any) {
		message := fmt.Sprintf("the Envoy at %s %s", node.Address, fmt.Sprintf(format, args...))
		faults = append(faults, ingress.Fault{Gateway: name, Cause: cause, Message: message})
	}
	switch g := c.server.Ingress.Gateway(name); {
	case g == nil:
		add(ingress.UnknownGateway, "serves nothing, because its Gateway does not exist or is not accepted")
	case g.Port(node.StatusPort) != nil:
		add(ingress.PortTaken, "does not serve port %d, which is its status port", node.StatusPort)
	}
	for _, secret := range slices.Sorted(maps.Keys(c.subscriptions[translate.SDS].refused)) {
		add(ingress.FilesUnusable, "cannot load %s, so the connections that need it fail; see: federator check", secret)
	}
	return faults
}

// IngressesChanged is readable when the result of [Server.Ingresses] may have changed. It has one reader.
func (s *Server) IngressesChanged() <-chan struct{} { return s.ingressEvents.ready }
