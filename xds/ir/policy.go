package ir

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// activePolicy returns the policy of a service or a rule as it applies now, and the time at which
// that changes, or zero. The view rebuilds the service at that time. The functions that translate
// a policy receive its result, without the times in Sources. It must not modify its argument.
//
// The fault of a drill replaces that of the policy. The catalog removes it when the drill ends.
func activePolicy(policy traffic.Effective, drill *traffic.Fault, now time.Time) (active traffic.Effective, until time.Time) {
	if drill != nil {
		policy.Fault = drill
		return policy, time.Time{}
	}
	active = policy.At(now)
	return active, active.FaultEnd()
}

// clusterSettings returns the part of a policy that is configured in a cluster. A rule gets a
// cluster of its own if this part differs from that of its service.
func clusterSettings(policy traffic.Effective) traffic.Settings {
	settings := traffic.Settings{LoadBalancer: policy.LoadBalancer, OutlierDetection: policy.OutlierDetection, CircuitBreaker: policy.CircuitBreaker}
	if policy.Retry != nil && policy.Retry.Budget != nil {
		settings.Retry = &traffic.Retry{Budget: policy.Retry.Budget}
	}
	return settings
}

// ServerLimit is a rate limit that the servers of a service enforce.
type ServerLimit struct {
	traffic.RateLimit
	Service catalog.ServiceName
}

// ServerLimits returns the service's limits by caller, and its regional ones.
func (o *Config) ServerLimits() []ServerLimit {
	return lists.Map(o.Policy.CallerLimits(), func(l traffic.RateLimit) ServerLimit { return ServerLimit{l, o.Name} })
}

// CallerLimits returns the rate limits that a server enforces. Only mTLS identifies a
// caller, and only HTTP has requests.
func (v *View) CallerLimits(id string, at netip.AddrPort) (limits []ServerLimit) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	byService := map[catalog.ServiceName][]ServerLimit{}
	for name, servers := range v.servers.Services {
		s := v.services[name]
		if s == nil || len(s.Policy.CallerLimits()) == 0 || !servers.RequiresMTLS(id, at) {
			continue
		}
		if !slices.ContainsFunc(servers.PortsOf(id, at), func(p access.Port) bool { return p.Protocol == access.TCP }) {
			byService[name] = s.ServerLimits()
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(byService), catalog.ServiceName.Compare) {
		limits = append(limits, byService[name]...)
	}
	return limits
}

// HasMinimumBackoff reports whether the backoff is that of an HTTPRoute, which the Gateway API defines as a minimum.
func HasMinimumBackoff(policy traffic.Effective) bool {
	return policy.Retry != nil && policy.Retry.Backoff != nil && policy.Sources["retry"].Kind == traffic.HTTPRoute
}

// translatedSources returns the part of a policy's sources that [HasMinimumBackoff] needs.
func translatedSources(policy traffic.Effective) map[string]traffic.Source {
	if !HasMinimumBackoff(policy) {
		return nil
	}
	return map[string]traffic.Source{"retry": {Origin: traffic.Origin{Kind: traffic.HTTPRoute}}}
}

// limitsCallers reports whether any server that can receive the requests to a service treats callers
// differently. A cluster's policy counts only if that cluster has such servers.
func limitsCallers(policies *access.Set, s *catalog.Service) bool {
	limits := func(of *catalog.Service) bool {
		for _, b := range of.Backends {
			if policies.LimitsCallers(traffic.Name(s.Name), b.Set.Cluster) || !b.Set.Unexported && policies.LimitsCallers(traffic.Name(of.Name), b.Set.Cluster) {
				return true
			}
		}
		return false
	}
	for _, version := range s.Versions {
		if limits(version) {
			return true
		}
	}
	return limits(s)
}

// limitEjection sets how many endpoints gRPC may eject from each cluster with outlier detection.
//
// gRPC counts every status but OK as a failure, has no panic mode, and ejects one endpoint however low the
// limit is. Routine answers such as NOT_FOUND could therefore take away a service's only endpoint, or move the
// share of a version to another one. The limit leaves each cluster one endpoint of its own.
func (s *Service) limitEjection(trustDomain string) {
	for name, spec := range s.Clusters {
		if o := spec.Settings.OutlierDetection; o == nil || o.FailurePercentage == nil {
			continue
		}
		spec.EjectablePercent = traffic.MaxGRPCEjectionPercent
		in := s.Input
		in.Reporting = true
		for _, in.Client = range s.localZones() {
			list := s.ListEndpoints(name, in, trustDomain)
			spec.EjectablePercent = min(spec.EjectablePercent, uint32(100*max(0, list.own-1)/max(1, len(list.listed))))
		}
		s.Clusters[name] = spec
	}
}

// localZones returns the replica's region, and its zones with endpoints. A policy can keep clients in their zone.
func (s *Service) localZones() []catalog.Locality {
	region := s.Input.Conditions.Region
	zones, seen := []catalog.Locality{{Region: region}}, map[string]bool{"": true}
	for _, b := range s.Input.Service.Backends {
		for i := 0; b.Region == region && i < len(b.Set.Endpoints); i++ {
			if zone := b.Set.Endpoints[i].Zone; !seen[zone] {
				seen[zone], zones = true, append(zones, catalog.Locality{Region: region, Zone: zone})
			}
		}
	}
	return zones
}
