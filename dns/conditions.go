package dns

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality/follow"
	"github.com/federator/federator/locality/follow/completeness"
)

// snapshot holds everything besides the services that answers depend on. A change of the conditions
// that can affect any service replaces it, which outdates all prepared answers ([table]).
type snapshot struct {
	generation uint64
	watch      func(region string) Region // [Config.Watch]
	conditions *catalog.Conditions        // the conditions at the time when the snapshot was made
	// latest are the conditions that tables are built with. They differ from conditions in the
	// policies of single services, and in what no answer depends on. A policy is stored here before
	// its service is replaced in the index, so that the new tables never have the old policy.
	latest     atomic.Pointer[catalog.Conditions]
	known      completeness.State // what the data may lack; its StaleFrom is not kept up to date
	clients    *clients
	localities []catalog.Locality    // indexed by localityID
	clusters   []string              // indexed by clusterID
	regions    map[string]localityID // the known regions, as client localities
}

func (s *Server) newSnapshot(c *catalog.Conditions) *snapshot {
	next := &snapshot{conditions: c, regions: map[string]localityID{}, generation: 1, watch: s.cfg.Watch}
	next.latest.Store(c)
	if old := s.snapshot.Load(); old != nil {
		next.generation = old.generation + 1
		next.known = old.known
	}
	own := s.ids.id(s.cfg.Own)
	for _, r := range append(c.Regions(), c.Region, s.cfg.Own.Region) {
		next.regions[r] = s.ids.id(catalog.Locality{Region: r})
	}
	networks := c
	if s.public != nil { // the public zone uses only configured client networks, because those that clusters announce are private
		networks = s.public.clients
	}
	next.clients = newClients(own, networks, &s.cfg, &s.ids)
	next.localities = slices.Clone(s.ids.names)
	next.clusters = append([]string{""}, s.ids.clusters...)
	return next
}

// conditionsDiff says which answers a change of the conditions affects.
type conditionsDiff struct {
	// everyTable is true if the answers of any service may have changed.
	everyTable bool
	// defaultPolicy and exclusions are true if the default policy or the excluded regions changed. Both can start many ramps.
	defaultPolicy, exclusions bool
	// networks is true if a region has entered or left this replica's network. DNS never uses
	// gateways, so nothing else of the topology affects its answers.
	networks bool
	// policies has the services whose own policy has changed.
	policies map[catalog.ServiceName]bool
}

func diffConditions(a, b *catalog.Conditions) (diff conditionsDiff) {
	if a == b {
		return diff
	}
	for policyName := range b.Policies.Changed(a.Policies) {
		if policyName == catalog.DefaultPolicy {
			diff.defaultPolicy = true
		} else if name, err := catalog.ParseServiceName(policyName); err == nil {
			if diff.policies == nil {
				diff.policies = map[catalog.ServiceName]bool{}
			}
			diff.policies[name] = true
		}
	}
	diff.exclusions = !follow.SameExclusions(a, b)
	diff.networks = !slices.Equal(remoteRegions(a.Topology), remoteRegions(b.Topology))
	_, all := follow.Affected(usedByAnswers(a), usedByAnswers(b), follow.SameForClients)
	diff.everyTable = all || diff.networks
	return diff
}

// remoteRegions returns the regions in other networks, in order.
func remoteRegions(t *catalog.Topology) []string {
	if !t.Separate() {
		return nil
	}
	return slices.Sorted(maps.Keys(t.Paths))
}

// usedByAnswers returns the conditions without the fields that DNS does not use.
func usedByAnswers(c *catalog.Conditions) *catalog.Conditions {
	used := *c
	used.MTLS = nil
	used.Access = nil
	used.Defaults = nil
	used.Faults = nil
	used.Localities = nil
	used.Topology = nil
	return &used
}

// withPolicies returns the changed services together with those whose policy has changed.
func (d *conditionsDiff) withPolicies(changed []catalog.ServiceName) []catalog.ServiceName {
	names := slices.Collect(maps.Keys(d.policies))
	for _, name := range changed {
		if !d.policies[name] {
			names = append(names, name)
		}
	}
	return names
}
