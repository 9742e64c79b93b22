package localcatalog

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/locality"
)

// policies holds what the conditions are made of.
type policies struct {
	federated *catalog.Conditions
	access    []*access.Object
	mtls      map[catalog.ServiceName]access.MTLS
	// resolved has the MTLSPolicies with the numbers of their ports.
	resolved   map[catalog.ServiceName]*access.Object
	conditions *catalog.Conditions
	egress     egress.Defaults
	// egressPolicies are kept only for [Catalog.Policies].
	egressPolicies map[string][]*egress.Object
}

func (c *Catalog) setPolicies(o Objects) {
	p := &c.policies
	p.egressPolicies = o.EgressPolicies
	next := slices.SortedFunc(slices.Values(o.Access), func(a, b *access.Object) int { return a.Compare(b.Origin) })
	if !slices.Equal(p.access, next) || !reflect.DeepEqual(p.mtls, o.MTLS) {
		p.access = next
		p.mtls = o.MTLS
		c.stale.conditions = true
	}
}

// Policies returns the cluster's access, mTLS and egress policies. The caller may change the maps and the slice of access policies.
func (c *Catalog) Policies() Objects {
	c.mu.RLock()
	defer c.mu.RUnlock()
	o := Objects{Access: slices.Clone(c.policies.access), MTLS: map[catalog.ServiceName]access.MTLS{}, EgressPolicies: map[string][]*egress.Object{}}
	maps.Copy(o.MTLS, c.policies.mtls)
	maps.Copy(o.EgressPolicies, c.policies.egressPolicies)
	return o
}

// ConditionsWith returns what [Catalog.Conditions] would be with other policies of the federation and of the cluster.
func (c *Catalog) ConditionsWith(federated *catalog.Conditions, own Objects) *catalog.Conditions {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return new(c.mergeConditions(&policies{federated: federated, access: own.Access, mtls: own.MTLS}))
}

// mergeConditions returns the conditions for some policies, and sets their field resolved.
func (c *Catalog) mergeConditions(p *policies) catalog.Conditions {
	next := catalog.Conditions{
		Region:        c.config.Region,
		Reach:         map[string]catalog.Reach{c.config.Region: catalog.Reachable},
		ClusterRegion: map[string]string{c.config.Cluster: c.config.Region},
		MTLS:          map[string]*catalog.MTLS{},
		Defaults:      p.federated.Defaults,
	}
	if len(c.spanning) > 0 {
		f := p.federated
		next.Isolated = f.Isolated
		next.Reach = f.Reach
		next.RTT = f.RTT
		next.Distances = f.Distances
		next.Localities = f.Localities
		next.Topology = f.Topology
		next.ClusterRegion = f.ClusterRegion
	}
	maps.Copy(next.MTLS, p.federated.MTLS)

	objects := map[traffic.Origin]*access.Object{}
	for _, o := range p.federated.Access.All() {
		if o.Cluster == "" || o.Cluster == c.config.Cluster {
			objects[o.Origin] = o
		}
	}
	// The cluster's own version of a policy is newer than the one that the federation has stored.
	for _, o := range p.access {
		objects[o.Origin] = o
	}
	p.resolved = map[catalog.ServiceName]*access.Object{}
	for name, spec := range p.mtls {
		o := c.resolveMTLS(name, spec)
		objects[o.Origin], p.resolved[name] = o, o
		if o.MTLS.Required {
			next.MTLS[name.String()] = alsoRequiring(next.MTLS[name.String()], o.MTLS.Ports)
		}
	}
	next.Access = access.NewSet(slices.AppendSeq(next.Defaults.Access(), maps.Values(objects)))
	return next
}

func (c *Catalog) rebuildConditions() {
	p := &c.policies
	next := c.mergeConditions(p)
	if reflect.DeepEqual(next.Access, p.conditions.Access) {
		next.Access = p.conditions.Access
	}
	if locality.Equivalent(p.conditions, &next) {
		return
	}
	c.markStricterServices(p.conditions.MTLS, next.MTLS)
	c.markStricterServices(next.MTLS, p.conditions.MTLS)
	if !next.Defaults.SameTraffic(p.conditions.Defaults) {
		for name := range c.services {
			c.stale.traffic.add(name)
		}
	}
	p.conditions = &next
	p.egress = egress.NewDefaults(next.Defaults)
	c.changes.all = true
}

// markStricterServices marks the Services whose mTLS policy in a is not the same in b.
func (c *Catalog) markStricterServices(a, b map[string]*catalog.MTLS) {
	for written, policy := range a {
		name, err := catalog.ParseServiceName(written)
		if err != nil || reflect.DeepEqual(policy, b[written]) {
			continue
		}
		c.stale.traffic.add(name)
		for s := range c.byImport[name] {
			c.stale.traffic.add(s.Name)
		}
	}
}

// resolveMTLS replaces the names of ports by their numbers. A name that the Service lacks does not keep the
// other ports from being strict.
func (c *Catalog) resolveMTLS(name catalog.ServiceName, spec access.MTLS) *access.Object {
	stored := access.StoredMTLS{Callers: spec.Callers}
	if errs := spec.Validate(); len(errs) > 0 {
		stored.Invalid = errs[0].Error()
	}
	for _, written := range spec.Ports {
		if number := c.services[name].portNumber(written); number != 0 {
			stored.Ports = append(stored.Ports, number)
		} else {
			stored.Pending = name.String() + " has no TCP port " + written
		}
	}
	stored.Ports = sortedOnce(stored.Ports)
	stored.Required = len(spec.Ports) == 0 || len(stored.Ports) > 0
	data, _ := json.Marshal(traffic.FromCluster[access.StoredMTLS]{Spec: stored}) // it has only strings and numbers
	return access.Decode(traffic.Origin{Kind: access.MTLSPolicy, Cluster: c.config.Cluster, Namespace: name.Namespace, Name: name.Name}, data)
}

// portNumber finds a port by its name or number, or returns 0. s may be nil.
func (s *service) portNumber(written string) uint16 {
	if s == nil {
		return 0
	}
	for _, p := range s.Ports {
		if written == p.Name || written == strconv.Itoa(int(p.Number)) {
			return p.Number
		}
	}
	return 0
}

// alsoRequiring returns a policy that covers some more ports. No ports mean all. policy may be nil.
func alsoRequiring(policy *catalog.MTLS, ports []uint16) *catalog.MTLS {
	if policy == nil {
		return &catalog.MTLS{Ports: ports}
	}
	merged := *policy
	merged.Default = traffic.Origin{}
	merged.Ports = nil
	if len(policy.Ports) > 0 && len(ports) > 0 {
		merged.Ports = sortedOnce(slices.Concat(policy.Ports, ports))
	}
	return &merged
}

// Conditions implements [sidecar.Directory]. They place no clients, and have no access policies of other clusters.
// They describe other regions only while a route has a federated service as its backend.
func (c *Catalog) Conditions() *catalog.Conditions {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.policies.conditions
}
