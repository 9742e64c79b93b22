package catalog

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Refusal is a cluster's export of a service that is ignored, because export rules match the service and none allows the cluster.
type Refusal struct {
	Region string
	SetKey
	// Rules are the rules that name the service, in order; at least one.
	Rules []string
}

// refusals indexes the current [Refusal] values by service and by cluster.
type refusals struct {
	byName    map[ServiceName][]Refusal // ordered by cluster
	byCluster map[string]map[ServiceName]struct{}
}

func newRefusals() refusals {
	return refusals{map[ServiceName][]Refusal{}, map[string]map[ServiceName]struct{}{}}
}

func (r *refusals) replace(name ServiceName, next []Refusal) {
	for _, old := range r.byName[name] {
		delete(r.byCluster[old.Cluster], name)
		if len(r.byCluster[old.Cluster]) == 0 {
			delete(r.byCluster, old.Cluster)
		}
	}
	delete(r.byName, name)
	if len(next) == 0 {
		return
	}
	r.byName[name] = next
	for _, one := range next {
		if r.byCluster[one.Cluster] == nil {
			r.byCluster[one.Cluster] = map[ServiceName]struct{}{}
		}
		r.byCluster[one.Cluster][name] = struct{}{}
	}
}

func sameRefusal(a, b Refusal) bool {
	return a.Region == b.Region && a.SetKey == b.SetKey && slices.Equal(a.Rules, b.Rules)
}

func isRefused(refused []Refusal, cluster string) bool {
	return slices.ContainsFunc(refused, func(r Refusal) bool { return r.Cluster == cluster })
}

// refusedSets returns which of a service's sets the rules refuse, by cluster. An Unexported set is exempt: it is only a backend of
// its cluster's routes, and clients cannot look it up by name.
func (c *Catalog) refusedSets(e *serviceEntry) []Refusal {
	matchingRules := c.rules.matching(e.name)
	if len(matchingRules) == 0 {
		return nil
	}
	var out []Refusal
	for _, s := range e.sets {
		if rules := c.rules.refusing(matchingRules, s.region, s.Cluster); rules != nil && !s.Unexported {
			out = append(out, Refusal{s.region, s.SetKey, rules})
		}
	}
	slices.SortFunc(out, func(a, b Refusal) int { return strings.Compare(a.Cluster, b.Cluster) })
	return out
}

// reloadExportRules reloads the rules, and marks the services that a change of the rules or of
// cluster ownership affects.
func (c *Catalog) reloadExportRules(d *dirty) {
	rules := map[string]ExportRule{}
	for _, o := range c.objects.ofKind(KindExportRule) {
		if o.Deleted {
			continue
		}
		if r, err := ReadExportRule(o); err == nil {
			rules[o.Name] = r
		}
	}
	if d.ownership || !reflect.DeepEqual(rules, c.ruleSpecs) {
		c.rules, c.ruleSpecs = NewExportRules(rules), rules
		for name, e := range c.services.entries {
			if !slices.EqualFunc(c.refusedSets(e), c.refusals.byName[name], sameRefusal) {
				d.services[name] = struct{}{}
			}
		}
	}
}

// ExportRules returns the rules that are enforced now.
func (c *Catalog) ExportRules() *ExportRules {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.rules
}

// Refusals returns the sets of all clusters that the rules refuse now, ordered by service and cluster.
func (c *Catalog) Refusals() []Refusal {
	c.mu.RLock()
	defer c.mu.RUnlock()
	var out []Refusal
	for _, name := range slices.SortedFunc(maps.Keys(c.refusals.byName), ServiceName.Compare) {
		out = append(out, c.refusals.byName[name]...)
	}
	return out
}

// RefusalsOf returns the sets of a service that the rules refuse now, ordered by cluster.
func (c *Catalog) RefusalsOf(name ServiceName) []Refusal {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Clone(c.refusals.byName[name])
}

// Published returns one cluster's part of every service as its region published it, including
// refused exports, in no order. The replica that runs the cluster's health checks needs all of them.
func (c *Catalog) Published(region, cluster string) []Backend {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := c.services.backends(region, cluster)
	for name := range c.refusals.byCluster[cluster] {
		if set := c.services.accepted(region, SetKey{cluster, name}); set != nil {
			out = append(out, c.backend(region, set))
		}
	}
	return out
}

// Part is like Published for one service. It returns false if the cluster does not export the
// service or does not belong to the region.
func (c *Catalog) Part(region string, k SetKey) (Backend, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	set := c.services.accepted(region, k)
	if set == nil {
		return Backend{}, false
	}
	return c.backend(region, set), true
}

// Set returns what a cluster of a region published of a service, refused or not;
// nil if it did not, or if the cluster is not the region's.
func (c *Catalog) Set(region string, k SetKey) *EndpointSet {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.services.accepted(region, k)
}

// Exports calls yield for the set of every cluster and the region that owns it, until yield returns false. It includes refused
// sets, and has no order. yield must not call the catalog.
func (c *Catalog) Exports(yield func(region string, k SetKey) bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, e := range c.services.entries {
		for _, s := range e.sets {
			if !yield(s.region, s.SetKey) {
				return
			}
		}
	}
}
