package ir

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
)

// The rule that matches all requests leads to the cluster of its port, whose endpoints follow the split. If one change
// gives the split another version and also changes the rules, a client would get the two at different times. For a while
// the new rules therefore lead to a share, even if it is the only one. The client keeps the old endpoints of the port's
// cluster until it has those rules; see [Service.SplitOf].

// followSplitChange gives each split of one version a share, if the service has recently had such a change.
func (s *Service) followSplitChange(previous *Service, now time.Time) {
	if previous == nil || len(s.Rules) == 0 {
		return
	}
	s.soleSharesUntil = previous.soleSharesUntil
	if !slices.Equal(splitVersions(previous), splitVersions(s)) && !reflect.DeepEqual(previous.routing(), s.routing()) {
		s.soleSharesUntil = now.Add(RemovalTimeout)
	}
	if !now.Before(s.soleSharesUntil) {
		return
	}
	s.expires = wait.Earliest(s.expires, s.soleSharesUntil)
	keys := slices.Collect(maps.Keys(s.shares))
	for name := range s.Clusters {
		keys = append(keys, sharesKey{cluster: name})
	}
	for _, key := range keys {
		if len(s.shares[key]) == 0 && s.SplitOf(key.cluster, key.clientRegion) != "" {
			s.shares[key] = s.divide(key.cluster, key.clientRegion, 1)
		}
	}
}

// splitVersions lists the versions with weight in all splits of a service.
func splitVersions(s *Service) (versions []traffic.Target) {
	if config := s.Input.Service.Traffic; config != nil {
		for _, split := range config.Splits {
			for _, p := range partsOf(split.Backends) {
				versions = append(versions, p.target)
			}
		}
	}
	return versions
}

// routing returns what the routes of a service do besides following its splits.
func (o *Config) routing() (rules []Rule) {
	for _, r := range o.Rules[traffic.Envoy] {
		port, _ := o.port(strconv.Itoa(int(r.Port)))
		plain := Rule{Port: r.Port, Match: r.Match, Branches: []Branch{{Weight: 1, Cluster: o.Cluster(port)}}, Policy: o.Policy}
		r.Name, r.GRPC, r.scope = "", false, ""
		if !r.Match.All() || !reflect.DeepEqual(r, plain) {
			rules = append(rules, r)
		}
	}
	return append(rules, Rule{Policy: o.Policy})
}

// SplitOf identifies the versions that a cluster has from the splits of its port. It is empty if the cluster has none.
func (s *Service) SplitOf(cluster, clientRegion string) string {
	if s.Input.Service.Traffic == nil || len(s.Backends[cluster]) > 0 || s.Clusters[cluster].shareOf != "" {
		return ""
	}
	var versions []traffic.Target
	for _, backends := range s.splitsOf(cluster, clientRegion) {
		for _, p := range partsOf(backends) {
			versions = append(versions, p.target)
		}
	}
	if len(versions) == 0 {
		return ""
	}
	return AsJSON(versions)
}
