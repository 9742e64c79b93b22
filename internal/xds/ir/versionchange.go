package ir

import (
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/locality"
)

// The servers of a backend use mTLS because a route of the parent names them. This file lets them
// start before the parent's clients arrive, and stop after those have left.

// ServerLead is how long the servers of a new backend get to switch to mTLS. They may be connected
// to other replicas, so their acknowledgements cannot be awaited.
const ServerLead = time.Second

// nextService returns the successor of a service. previous is nil for a new service.
func nextService(in locality.Input, previous *Service, scope, trustDomain string, now time.Time) *Service {
	latest := in.Service
	joining, until := joiningVersions(in, previous, now)
	if now.Before(until) {
		in.Service = withRoutesOf(previous.Input.Service, latest)
	}
	s := newService(in, scope, trustDomain, now)
	if now.Before(until) {
		s.joining, s.expires = joining, earliest(s.expires, until)
		s.Servers = SortedOrDenyAll(append(s.Servers, serverIdentities(latest, trustDomain)...), trustDomain)
	}
	s.followSplitChange(previous, now)
	s.keepFormerServers(previous, trustDomain, now)
	return s
}

// joiningVersions returns when the servers of each version that clients do not use yet will have
// switched to mTLS, and the latest of these times.
func joiningVersions(in locality.Input, previous *Service, now time.Time) (joining map[catalog.ServiceName]time.Time, until time.Time) {
	policy := in.Conditions.MTLS[in.Service.Name.String()]
	if policy == nil || previous == nil || previous.MTLS == nil || len(in.Service.Versions) == 0 {
		return nil, until
	}
	known := map[catalog.ServiceName]bool{in.Service.Name: true}
	for _, version := range previous.Input.Service.Versions {
		known[version.Name] = true
	}
	joining = map[catalog.ServiceName]time.Time{}
	for _, use := range tenancy.GovernedUses(in.Service) {
		name := use.Version.Name
		if known[name] || !policy.Covers(use.Port) || in.Conditions.MTLS[name.String()].Covers(use.VersionPort) {
			continue
		}
		if joining[name] = previous.joining[name]; joining[name].IsZero() {
			joining[name] = now.Add(ServerLead)
		}
		if joining[name].After(until) {
			until = joining[name]
		}
	}
	return joining, until
}

// withRoutesOf returns the latest endpoints of a service with its previous routes.
func withRoutesOf(previous, latest *catalog.Service) *catalog.Service {
	s := *latest
	s.Traffic, s.Versions = previous.Traffic, map[traffic.Target]*catalog.Service{}
	for target, version := range previous.Versions {
		if current := latest.Versions[target]; current != nil {
			version = current
		}
		s.Versions[target] = version
	}
	return &s
}

// keepFormerGroups lets the servers of a backend require mTLS for [RemovalTimeout] after it has left
// the routes of a service. It returns when the first of them stops, or zero.
func (in *inbound) keepFormerGroups(previous *inbound, service catalog.ServiceName, policy *catalog.MTLS, now time.Time) (expires time.Time) {
	if previous == nil {
		return expires
	}
	current := in.groups
	for _, g := range previous.groups {
		if !g.mtls || g.version == service || !policy.Covers(catalog.Port{Protocol: catalog.TCP, Number: g.port.Number}) {
			continue
		}
		if slices.ContainsFunc(current, func(c serverGroup) bool {
			return c.version == g.version && c.cluster == g.cluster && c.port.Number == g.port.Number
		}) {
			continue
		}
		if g.until.IsZero() {
			g.until = now.Add(RemovalTimeout)
		}
		if now.Before(g.until) {
			in.groups, expires = append(in.groups, g), earliest(expires, g.until)
		}
	}
	return expires
}
