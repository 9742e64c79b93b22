package catalog

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"time"
)

func (c *Catalog) buildConditions() *Conditions {
	cond := &Conditions{
		Region:        c.region,
		Isolated:      c.reach.Isolated,
		Reach:         map[string]Reach{c.region: Reachable},
		RTT:           maps.Clone(c.reach.RTT),
		Policies:      map[string]Policy{},
		Evacuations:   map[string]Evacuation{},
		Prefixes:      map[netip.Prefix]Locality{},
		Networks:      map[string][]ClientPrefix{},
		ClusterRegion: map[string]string{},
	}
	places := map[Locality]struct{}{}
	for region, st := range c.regions {
		if c.removed(region, st) {
			continue
		}
		cond.Reach[region] = c.reach.Regions[region]
		for l := range st.places {
			places[l] = struct{}{}
		}
		for _, r := range st.facts[RecordCluster] {
			c.noteCluster(region, r, cond)
		}
	}
	cond.Reach[c.region] = Reachable
	cond.Localities = slices.SortedFunc(maps.Keys(places), Locality.Compare)
	objects := c.objects.all
	for _, o := range objects {
		c.noteObject(o, cond)
	}
	cond.Distances = c.distances()
	c.noteClusterPolicies(objects, cond)
	c.noteAccess(objects, cond)
	c.noteDrills(objects, cond)
	return cond
}

func (c *Catalog) removed(region string, st *regionState) bool {
	auth := c.regions[c.authority]
	if auth == nil || region == c.region {
		return false
	}
	rec := auth.records[key(RecordRegion, region)]
	return rec != nil && rec.Region.Removed && st.version.Epoch <= rec.Region.Epoch
}

func (c *Catalog) noteCluster(region string, r *Record, cond *Conditions) {
	if !c.mayWrite(region, r.Cluster.Name) {
		return
	}
	// Two regions can name one cluster until the registry is known.
	if other, twice := cond.ClusterRegion[r.Cluster.Name]; !twice || c.nearer(Locality{Region: region}, Locality{Region: other}) {
		cond.ClusterRegion[r.Cluster.Name], cond.Networks[r.Cluster.Name] = region, r.Cluster.Prefixes
	}
	for _, p := range r.Cluster.Prefixes {
		at := Locality{Region: region, Zone: p.Zone}
		if other, twice := cond.Prefixes[p.Prefix]; !twice || c.nearer(at, other) {
			cond.Prefixes[p.Prefix] = at
		}
	}
}

// nearer reports whether one locality takes precedence over another that announces the same
// network.
func (c *Catalog) nearer(a, b Locality) bool {
	if own := a.Region == c.region; own != (b.Region == c.region) {
		return own
	}
	return a.Compare(b) < 0
}

func (c *Catalog) noteObject(o *Object, cond *Conditions) {
	if o.Deleted {
		return
	}
	switch o.Kind {
	case KindPolicy:
		if p := c.objects.policy(o); p != nil {
			cond.Policies[o.Name] = *p
		}
	case KindMTLS:
		if cond.MTLS == nil {
			cond.MTLS = map[string]*MTLS{}
		}
		cond.MTLS[o.Name] = ReadMTLS(o)
	case KindEvacuation:
		var e Evacuation
		if json.Unmarshal(o.Spec, &e) == nil && c.evacuating(o, e) {
			cond.Evacuations[e.Region] = e
		}
	}
}

// objectVersionKey identifies one version of an object, to remember when it was learned.
type objectVersionKey struct {
	ObjectKey
	ObjectVersion
}

// evacuating reports whether the evacuation is still in effect. It ends by the wall clock, or
// after its duration on this replica's clock in case the writer's clock is ahead.
func (c *Catalog) evacuating(o *Object, e Evacuation) bool {
	id := objectVersionKey{o.ObjectKey, o.Version}
	first, ok := c.seen[id]
	if !ok {
		first = c.now
		c.seen[id] = first
	}
	return c.now.Before(e.Until()) && c.now.Before(first.Add(time.Duration(e.Duration)))
}
