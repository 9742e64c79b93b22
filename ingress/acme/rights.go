package acme

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/zonerecords"
)

// mayAdd returns an error unless a key's namespace owns the name of a challenge. The first certificate comes before the name
// is published, so a name that no other namespace has published needs only a Gateway that asks for it.
func (s *Service) mayAdd(key zonerecords.KeyName, c zonerecords.Challenge) error {
	if publiczone.IsAlias(s.Table.Records().At(c.Name())) {
		return fmt.Errorf("a DNSRecord makes %s an alias; delete it, or publish the challenge at its target", s.fullName(c.Name()))
	}
	if err := zonerecords.MayProve(s.Catalog, key, c.Host); err != nil {
		return fmt.Errorf("%s: %w", s.fullName(c.Host), err)
	}
	err := fmt.Errorf("no Gateway of namespace %s has this host name or the wildcard below it in cluster %s; add it to a listener or a route",
		key.Namespace, key.Cluster)
	for _, name := range zonerecords.Proved(c.Host) {
		if publiczone.Holder(s.Catalog, name) != key.Namespace && !s.asksFor(key, s.fullName(name)) {
			continue
		}
		if err = zonerecords.MayPublish(s.Catalog, key, name); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", s.fullName(c.Host), err)
}

func (s *Service) fullName(relative string) string {
	return strings.TrimPrefix(relative+"."+s.Zone.Zone, ".")
}

// asksFor reports whether a Gateway of the key's namespace and cluster has a host name.
func (s *Service) asksFor(key zonerecords.KeyName, host string) bool {
	return slices.ContainsFunc(s.Gateways(), func(g *ingress.Gateway) bool {
		return g.Name.Namespace == key.Namespace && (g.Cluster == "" || g.Cluster == key.Cluster) && hasHost(g, host)
	})
}

func hasHost(g *ingress.Gateway, host string) bool {
	for _, port := range g.Ports {
		for _, l := range port.Listeners {
			hasRoute := slices.ContainsFunc(l.Hosts, func(h *ingress.Host) bool { return h.Name == host })
			hasStream := slices.ContainsFunc(l.Streams, func(s *ingress.Stream) bool { return s.Hostname == host })
			if l.Hostname == host || hasRoute || hasStream {
				return true
			}
		}
	}
	return slices.Contains(g.AwaitedHosts, host)
}
