package ir

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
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
		s.joining, s.expires = joining, wait.Earliest(s.expires, until)
		s.Servers = serverport.SortedOrDenyAll(append(s.Servers, serverIdentities(latest, trustDomain)...), trustDomain)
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
	for _, link := range serverport.Governed(in.Service) {
		name := link.Version.Name
		if known[name] || !link.RejectsDirectCalls(in.Conditions.MTLS) {
			continue
		}
		if joining[name] = previous.joining[name]; joining[name].IsZero() {
			joining[name] = now.Add(ServerLead)
		}
		until = wait.Latest(until, joining[name])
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
