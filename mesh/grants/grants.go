// Package grants decides which namespace may reach which destination through an egress gateway, and checks the gateways.
//
// The ExternalServices and EgressPolicies of a Kubernetes cluster stay there, but its pods may use a gateway elsewhere. So
// each cluster publishes what they add up to in a record, which the replicas of all regions read.
package grants

import (
	"net/netip"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
)

// Grant lets the workloads of a namespace reach some ports of one external service through a gateway.
type Grant struct {
	Gateway   string `json:"gateway"`
	Namespace string `json:"namespace"`
	Service   string `json:"service"`
	// Hosts are reached by name, at HostPorts.
	Hosts     []string `json:"hosts,omitempty"`
	HostPorts []uint16 `json:"hostPorts,omitempty"`
	// Networks are reached by address, at NetworkPorts.
	Networks     []netip.Prefix `json:"networks,omitempty"`
	NetworkPorts []uint16       `json:"networkPorts,omitempty"`
}

// Rules returns the egress rules of a namespace.
type Rules func(namespace string) sidecar.Egress

// Allows reports whether the rules let a namespace call a port of one of its external services. They must list the service, or
// allow every address of a family.
func (r Rules) Allows(namespace, service string, port uint16) bool {
	rules := r(namespace).Enforced
	everywhere := func(unspecified netip.Addr) bool { return rules.AllowsNetwork(netip.PrefixFrom(unspecified, 0), port) }
	return rules.AllowsService(service) || everywhere(netip.IPv4Unspecified()) || everywhere(netip.IPv6Unspecified())
}

// Of returns what the rules allow of some services that have a gateway.
func Of(services []*external.Service, rules Rules) (all []Grant) {
	for _, s := range services {
		g := Grant{Gateway: s.Via, Namespace: s.Namespace, Service: s.Name}
		for _, port := range s.Ports {
			switch {
			case !rules.Allows(s.Namespace, s.Name, port.Target()):
			case port.Protocol == external.TCP:
				g.Networks = s.Within
				g.NetworkPorts = append(g.NetworkPorts, port.Target())
			default:
				g.Hosts = s.Hosts
				g.HostPorts = append(g.HostPorts, port.Target())
			}
		}
		if len(g.HostPorts)+len(g.NetworkPorts) > 0 {
			all = append(all, g)
		}
	}
	return all
}

// Published returns the grants in the records of all clusters.
func Published(objects []*catalog.Object, cond *catalog.Conditions) (all []Grant) {
	for _, record := range feature.Records[Grant](&feature.Facts{Objects: objects, Conditions: cond}, gateway.GrantsKind) {
		all = append(all, record.Entries...)
	}
	return all
}
