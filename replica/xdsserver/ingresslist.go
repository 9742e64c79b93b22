package xdsserver

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
)

// Ingresses returns the Envoys of ingress gateways that have an open stream to this replica and have accepted their
// configuration, in order of their Gateways and addresses. Their Gateway may have been deleted since.
func (s *Server) Ingresses() []ingress.Envoy {
	type place struct {
		gateway traffic.Name
		status  netip.AddrPort
	}
	newest := map[place]ingress.Envoy{}
	s.eachIngress(func(c *ingressRole) {
		if c.Configured {
			e := c.envoy
			e.UnloadedSecrets = c.unloadedSecrets()
			newest[place{e.Gateway, netip.AddrPortFrom(e.Node.Address, e.Node.StatusPort)}] = e
		}
	})
	return slices.SortedFunc(maps.Values(newest), func(a, b ingress.Envoy) int {
		return cmp.Or(a.Gateway.Compare(b.Gateway), a.Node.Address.Compare(b.Node.Address), cmp.Compare(a.Node.StatusPort, b.Node.StatusPort))
	})
}

// eachIngress visits the streams of ingress gateways, the oldest first, each with its lock held.
func (s *Server) eachIngress(visit func(*ingressRole)) {
	for _, c := range s.connected() {
		if role := c.ingress.Load(); role != nil {
			c.mu.Lock()
			visit(role)
			c.mu.Unlock()
		}
	}
}

func (c *ingressRole) unloadedSecrets() []string {
	names := slices.Clone(c.unloaded)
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
	s.eachIngress(func(c *ingressRole) { faults = append(faults, c.faults()...) })
	return faults
}

func (c *ingressRole) faults() (faults []ingress.Fault) {
	name := c.envoy.Gateway
	node := c.envoy.Node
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
