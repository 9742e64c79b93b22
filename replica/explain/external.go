package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/mesh/grants"
)

// externalCall is a call to a port of an external service.
type externalCall struct {
	service *external.Service
	port    external.Port
	// host is empty if the caller has named an address.
	host string
}

// findExternal returns the call to a host name or an address that a sidecar recognizes, or nil. The most specific host wins.
func findExternal(services []*external.Service, host string, port uint16) (found *externalCall) {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	address, _ := netip.ParseAddr(host)
	best := 0
	for _, s := range services {
		for _, p := range s.Ports {
			if p.Number() != port {
				continue
			}
			hasAddress := slices.ContainsFunc(s.Addresses(), func(n netip.Prefix) bool { return n.Contains(address) })
			if p.Protocol == external.TCP && hasAddress {
				return &externalCall{service: s, port: p}
			}
			for _, declared := range s.Hosts {
				switch {
				case declared == host:
					return &externalCall{service: s, port: p, host: host}
				case external.IsWildcard(declared) && strings.HasSuffix(host, declared[1:]) && len(declared) > best:
					best = len(declared)
					found = &externalCall{service: s, port: p, host: host}
				}
			}
		}
	}
	return found
}

// namesExternalHost reports whether a destination is the host of an external service, and makes it that of the call.
func (c *podCall) namesExternalHost(host string, port uint16) bool {
	c.external = findExternal(c.explainer.External.Peek(c.from.Namespace), host, port)
	return c.external != nil
}

// addExternal replaces what has been said about an outside address, if the call goes to an external service.
func (c *podCall) addExternal(egress sidecar.Egress) {
	if c.external == nil && !c.namesExternalHost(c.to.Addr().String(), c.to.Port()) {
		return
	}
	call, s := c.external, c.external.service
	c.out.Target = s.Namespace + "/" + s.Name
	if call.host != "" {
		c.out.Address = fmt.Sprint(call.host, ":", call.port.Port)
	}
	if !c.hasSidecar() {
		if s.Via != "" {
			c.out.Exit = fmt.Sprintf("directly, because only a sidecar can use egressgateway/%s; only a firewall stops that", s.Via)
		}
		return
	}
	c.out.ProtocolReason = fmt.Sprintf("%s declares the port as %s", s.Origin, call.port.Protocol)
	if call.port.Protocol == external.HTTP {
		c.out.Protocol = routespb.ProtocolHTTP
	}
	allows := func(rules *sidecar.EgressRules) bool {
		enforced := grants.Rules(func(string) sidecar.Egress { return sidecar.Egress{Enforced: rules} })
		return enforced.Allows(s.Namespace, s.Name, call.port.Target())
	}
	d := c.out.Access[0]
	switch {
	case s.Refusal != "":
		c.out.Exit = "nowhere, so the call fails: " + s.Refusal
		return
	case allows(egress.Enforced):
		d.Decision = routespb.Allowed
		if egress.Enforced != nil {
			d.Reason = "the egress policies allow " + s.Origin.String()
		}
		if allows(egress.DryRun) {
			d.DryRun = ""
		}
	case s.Via != "" || call.port.TLS != nil:
		d.Decision = routespb.Denied
		d.Reason = "no egress policy lists " + s.Origin.String() + " in allow[].externalServices"
		return
	case call.host != "":
		d.Reason = "no egress policy lists " + s.Origin.String() + ", so the rules for addresses decide; pass an IP address to see them"
	}
	if s.Gateway != nil {
		c.out.Exit = c.exitThrough(s.Gateway)
	}
}

// exitThrough says which regions of a gateway carry the caller's new connections now.
func (c *podCall) exitThrough(g *gateway.Gateway) string {
	cat := c.explainer.Catalog
	var regions []string
	if s := cat.Service(g.Service); s != nil {
		working := g.Working(s)
		in := locality.Input{Service: g.Usable(s, c.place.Region), Conditions: cat.Conditions(), Client: c.place, Port: gateway.TunnelPort}
		for _, priority := range locality.Resolve(in).Priorities {
			for _, l := range priority.Localities {
				if l.Weight > 0 && working[l.Region] > 0 && !slices.Contains(regions, l.Region) {
					regions = append(regions, l.Region)
				}
			}
		}
	}
	var exits []string
	for _, region := range regions {
		addresses := lists.Map(g.Exits[region], gateway.Written)
		exits = append(exits, fmt.Sprintf("in %s, as %s", region, strings.Join(addresses, " or ")))
	}
	return fmt.Sprintf("egressgateway/%s %s", g.Name,
		cmp.Or(strings.Join(exits, ", and "), "has no working Envoy for region "+c.place.Region+", so the call fails"))
}
