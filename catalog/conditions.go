package catalog

import (
	"maps"
	"net/netip"
	"slices"
)

// buildConditions derives new [Conditions], the inputs of a resolution other than the service, after the change d. Each note
// method fills in one part. Policies are reused from the current conditions unless d affects their kinds.
func (c *Catalog) buildConditions(d *dirty) *Conditions {
	cond := &Conditions{
		Region:        c.region,
		Isolated:      c.reach.Isolated,
		Reach:         map[string]Reach{c.region: Reachable},
		RTT:           maps.Clone(c.reach.RTT),
		Detours:       c.detours,
		Prefixes:      map[netip.Prefix]Locality{},
		Networks:      map[string][]ClientPrefix{},
		ClusterRegion: map[string]string{},
		Topology:      c.gateways.topology,
		Policies:      c.cond.Policies,
		PolicyOrigins: c.cond.PolicyOrigins,
		Spreads:       c.cond.Spreads,
		MTLS:          c.cond.MTLS,
		Access:        c.cond.Access,
		Defaults:      c.cond.Defaults,
	}
	localities := map[Locality]struct{}{}
	for region, st := range c.records.regions {
		if c.records.removed(region, st) {
			continue
		}
		cond.Reach[region] = c.reach.Regions[region]
		for l := range st.localities {
			localities[l] = struct{}{}
		}
		for _, r := range st.byKind[RecordCluster] {
			c.noteCluster(region, r, cond)
		}
	}
	cond.Reach[c.region] = Reachable
	cond.Localities = slices.SortedFunc(maps.Keys(localities), Locality.Compare)
	cond.Distances = c.distances()
	c.notePolicies(d, cond)
	d.mtls = d.affectsKinds(mtlsKinds...) // tells the later steps of settle that the mTLS policies were rebuilt
	if d.mtls {
		c.noteDefaults(cond)
	}
	c.noteAccess(d, cond)
	if d.mtls {
		c.noteMTLS(cond)
	}
	c.drills.Apply(slices.Concat(c.objects.ofKind(KindDrill), c.objects.ofKind(KindBallot)), cond, c.now, c.wall())
	return cond
}

func (c *Catalog) noteCluster(region string, r *Record, cond *Conditions) {
	if !c.records.mayWrite(region, r.Cluster.Name) {
		return
	}
	prefixes := r.Cluster.Prefixes
	if c.gateways.topology.Remote(region) {
		prefixes = nil // addresses in another network say nothing about this replica's clients
	}
	// Until the registry is known, mayWrite accepts every region, so two regions can claim the same cluster.
	if other, known := cond.ClusterRegion[r.Cluster.Name]; !known || c.takesPrecedence(Locality{Region: region}, Locality{Region: other}) {
		cond.ClusterRegion[r.Cluster.Name], cond.Networks[r.Cluster.Name] = region, prefixes
	}
	for _, p := range prefixes {
		at := Locality{Region: region, Zone: p.Zone}
		if other, known := cond.Prefixes[p.Prefix]; !known || c.takesPrecedence(at, other) {
			cond.Prefixes[p.Prefix] = at
		}
	}
}

// takesPrecedence decides between two localities that announce the same network: the local region wins, then the first by name.
func (c *Catalog) takesPrecedence(a, b Locality) bool {
	aIsLocal, bIsLocal := a.Region == c.region, b.Region == c.region
	if aIsLocal != bIsLocal {
		return aIsLocal
	}
	return a.Compare(b) < 0
}

// noteMTLS gives cond new mTLS policies: those of the admins, and then those of the clusters, which [Catalog.noteAccess] has read.
func (c *Catalog) noteMTLS(cond *Conditions) {
	cond.MTLS = nil
	for _, o := range c.objects.ofKind(KindMTLS) {
		if o.Deleted {
			continue
		}
		if cond.MTLS == nil {
			cond.MTLS = map[string]*MTLS{}
		}
		cond.MTLS[o.Name] = ReadMTLS(o)
	}
	for _, o := range c.objects.ofKind(KindClusterMTLS) {
		_, isIgnored := c.access.ignored[o.ObjectKey]
		if policy := c.access.decoded[o.ObjectKey].Object; policy != nil && !isIgnored && policy.MTLS.Required {
			cond.requireMTLS(policy.Path(), policy.MTLS)
		}
	}
}

// objectVersionKey identifies one version of an object, as the key of a cache.
type objectVersionKey struct {
	ObjectKey
	ObjectVersion
}
