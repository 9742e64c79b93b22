package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/brief"
)

// PutSets applies upserts and deletions of one source in one cluster as a single log entry. If
// another source owns one of the services in that cluster, the whole command fails with
// [ErrSourceTaken]. After [EnableSlots], the state machine sets the slots of the endpoints.
type PutSets struct {
	Cluster string `json:"cluster"`
	// Source is "file", "api" or "kube"; it owns the services it upserts.
	Source string `json:"source"`
	// Tenure is the writer's lease tenure; an older one gives [ErrStale]. The operator API passes 0, which disables the check.
	Tenure  uint64                `json:"term,omitempty"`
	Upserts []catalog.EndpointSet `json:"upserts,omitempty"`
	Deletes []catalog.ServiceName `json:"deletes,omitempty"`
	// Replaces lets the upserts replace the sets of another source, except those of "api". The publisher
	// needs it for a service with several sources, whose merged set belongs to the first source that has the service.
	Replaces bool `json:"replaces,omitempty"`
	// History records the changes of the source "api" in [State.History]. Once its protocol is in force, all of them are recorded.
	History bool `json:"history,omitempty"`
	// OnlyNew fails the command with [ErrConflict] if one of the upserts exists.
	OnlyNew bool `json:"onlyNew,omitempty"`
}

func (*PutSets) kind() Type { return TypePutSets }

func (*PutSets) audit() (target, detail string) { return "", "" }

// requiredProtocol returns the protocol of the newest field that the command sets. The checks go from the newest protocol to the
// oldest, so the first match decides for a set.
func (p *PutSets) requiredProtocol() int {
	if p.History || p.OnlyNew {
		return raftprotocol.SignedVersions
	}
	if slices.ContainsFunc(p.Upserts, func(set catalog.EndpointSet) bool { return set.KeptName() != "" }) {
		return raftprotocol.Handover
	}
	if p.usesMultipleSources() || slices.ContainsFunc(p.Upserts, func(set catalog.EndpointSet) bool { return len(set.Hosts) > 0 }) {
		return raftprotocol.Machines
	}
	need := MinProtocol
	for i := range p.Upserts {
		switch set := &p.Upserts[i]; {
		case slices.ContainsFunc(set.Endpoints, hasSidecar):
			return raftprotocol.Sidecars
		case slices.ContainsFunc(set.Endpoints, hasSlot):
			need = raftprotocol.Networks
		case set.Unexported:
			need = max(need, raftprotocol.Traffic)
		case len(set.Identities) > 0:
			need = max(need, raftprotocol.Identities)
		case set.Check != nil && set.Check.Detail != (catalog.CheckDetail{}):
			need = max(need, raftprotocol.CheckDetails)
		case set.Properties != nil:
			need = max(need, raftprotocol.Properties)
		case set.AffinitySeconds != 0:
			need = max(need, raftprotocol.Affinity)
		}
	}
	return need
}

func hasSidecar(e catalog.Endpoint) bool { return e.Sidecar != "" }

func (p *PutSets) validate() error {
	if len(p.Upserts)+len(p.Deletes) > maxSets {
		return ErrInvalid.withf("cluster %s: %d sets in one command exceed the bound of %d; send them in several", p.Cluster, len(p.Upserts)+len(p.Deletes), maxSets)
	}
	touched := map[catalog.ServiceName]bool{}
	for i := range p.Upserts {
		set := &p.Upserts[i]
		if set.Cluster != p.Cluster || set.Source != p.Source {
			return ErrInvalid.withf("set %s of source %q does not belong to cluster %s and source %q", set.SetKey, set.Source, p.Cluster, p.Source)
		}
		if err := checkSet(set); err != nil {
			return err
		}
		if touched[set.Service] {
			return ErrInvalid.withf("set %s is listed twice", set.SetKey)
		}
		touched[set.Service] = true
	}
	for _, name := range p.Deletes {
		if touched[name] {
			return ErrInvalid.withf("service %s is both written and deleted", name)
		}
	}
	return cmp.Or(checkLabel("source", p.Source), checkClusterName(p.Cluster))
}

func (p *PutSets) apply(c *change) (any, error) {
	cluster := c.Cluster(p.Cluster)
	if cluster == nil {
		return nil, ErrNotFound.withf("cluster %s is not known in region %s; a replica must join with --cluster %s first", p.Cluster, c.about.Region, p.Cluster)
	}
	if err := checkTenure(cluster, p.Tenure); err != nil {
		return nil, err
	}
	keepsHistory := p.Source == catalog.SourceAPI && (p.History || c.about.Protocol >= raftprotocol.SignedVersions)
	for _, set := range p.Upserts { // a copy, so that one set does not retain all sets of its command
		if p.OnlyNew && c.Set(set.SetKey) != nil {
			return nil, ErrConflict.withf("service %s was written meanwhile; repeat the command", set.Service)
		}
		if old := c.Set(set.SetKey); p.Replaces && old != nil && old.Source != "api" {
			c.replaceSet(&set)
		} else if err := c.putSet(&set); err != nil {
			return nil, err
		}
		if keepsHistory {
			c.recordService(set.SetKey, false)
		}
	}
	for _, name := range p.Deletes {
		key := catalog.SetKey{Cluster: p.Cluster, Service: name}
		if err := c.checkOwner(key, p.Source); err != nil {
			return nil, err
		}
		c.drop(setKey(key))
		c.drop(healthKey(key))
		if keepsHistory {
			c.recordService(key, true)
		}
	}
	return nil, nil
}

func (c *change) putSet(set *catalog.EndpointSet) error {
	if err := c.checkOwner(set.SetKey, set.Source); err != nil {
		return err
	}
	c.replaceSet(set)
	return nil
}

func (c *change) replaceSet(set *catalog.EndpointSet) {
	old := c.Set(set.SetKey)
	catalog.SharePorts(set.Endpoints) // saves memory
	if c.about.Slots {                // a slot is the number by which clients in another network address an endpoint
		assignSlots(set, old)
	}
	c.put(catalog.Record{Set: set})
	if table := c.Health(set.SetKey); table != nil && old != nil {
		c.putHealth(set.SetKey, keepHealth(table.Health, old, set))
	}
}

// checkOwner returns an error if another source owns the set.
func (c *change) checkOwner(key catalog.SetKey, source string) error {
	if old := c.Set(key); old != nil && old.Source != source {
		return ErrSourceTaken.withf("service %s in cluster %s is owned by source %q; delete it there before source %q may write it", key.Service, key.Cluster, old.Source, source)
	}
	return nil
}

// keepHealth returns the committed health that still applies. It drops endpoints that were
// removed, have a new address, or have a new health from the source. It drops the results of a
// check that the set no longer has.
func keepHealth(health map[string]catalog.Health, old, next *catalog.EndpointSet) map[string]catalog.Health {
	kept := map[string]catalog.Health{}
	before := endpointsByID(old)
	for _, e := range next.Endpoints {
		was, existed := before[e.ID]
		wasProbed := old.Check != nil && was.Origin == "" // an endpoint with an Origin gets its health from that source
		if wasProbed && next.Check == nil {
			continue
		}
		unchanged := existed && was.Address == e.Address && was.Health == e.Health
		if h, hasHealth := health[e.ID]; hasHealth && unchanged {
			kept[e.ID] = h
		}
	}
	return kept
}

func endpointsByID(set *catalog.EndpointSet) map[string]catalog.Endpoint {
	out := make(map[string]catalog.Endpoint, len(set.Endpoints))
	for _, e := range set.Endpoints {
		out[e.ID] = e
	}
	return out
}

func (c *change) putHealth(key catalog.SetKey, health map[string]catalog.Health) {
	if len(health) == 0 {
		c.drop(healthKey(key))
		return
	}
	c.put(catalog.Record{Health: &catalog.HealthTable{SetKey: key, Health: health}})
}

// FoldHealth commits health changes that gossip has already spread. They go into a table beside each set, and override the
// health that the source gave. One replica, the owner, observes a cluster's health under a lease with an increasing tenure.
type FoldHealth struct {
	Cluster string `json:"cluster"`
	// Owner is the replica that observed the changes. With a takeover tenure, which lies between
	// two lease tenures, it becomes the health owner.
	Owner string `json:"owner"`
	// UpTo is the version up to which all changes are in this command or an earlier one. Its
	// tenure must be the current tenure or a takeover of it. Otherwise the command fails with
	// [ErrStale].
	UpTo catalog.HealthVersion `json:"upTo"`
	// Changes of services or endpoints that are no longer there are ignored.
	Changes []catalog.HealthChange `json:"changes,omitempty"`
}

func (*FoldHealth) kind() Type { return TypeFoldHealth }

func (*FoldHealth) audit() (target, detail string) { return "", "" }

func (f *FoldHealth) validate() error {
	if len(f.Changes) > maxSets {
		return ErrInvalid.withf("cluster %s: %d health changes in one command exceed the bound of %d", f.Cluster, len(f.Changes), maxSets)
	}
	for _, ch := range f.Changes {
		if ch.Version.Compare(f.UpTo) > 0 {
			return ErrInvalid.withf("cluster %s: the change of %s has version %s, above %s", f.Cluster, ch.Endpoint, ch.Version, f.UpTo)
		}
	}
	return cmp.Or(checkClusterName(f.Cluster), checkLabel("replica", f.Owner))
}

func (f *FoldHealth) apply(c *change) (any, error) {
	err := c.editCluster(f.Cluster, func(next *catalog.Cluster) error {
		if err := f.checkVersion(c, next); err != nil {
			return err
		}
		if f.UpTo.Tenure > next.HealthTenure { // f.Owner took over while Raft had no leader, so record it as the owner now
			next.HealthOwner, next.HealthTenure = f.Owner, f.UpTo.Tenure
		}
		next.Confirmed = f.UpTo
		return nil
	})
	if err != nil {
		return nil, err
	}
	tables := map[catalog.SetKey]map[string]catalog.Health{}
	for _, ch := range f.Changes {
		c.fold(tables, catalog.SetKey{Cluster: f.Cluster, Service: ch.Service}, ch)
	}
	for key, table := range tables {
		c.putHealth(key, table)
	}
	return nil, nil
}

// checkVersion rejects health changes that are older than the committed state.
//
// Only the cluster's latest health owner may commit, and Confirmed must never decrease, because readers drop all gossip up to it.
// A lower tenure belongs to an owner that has been replaced. A higher tenure is valid if it lies before the next multiple of
// leaseStep: a replica chose it when it took over without a Raft leader. Tenures from that multiple on are rejected, because they
// belong to leases that were never granted.
func (f *FoldHealth) checkVersion(c *change, cluster *catalog.Cluster) error {
	if f.UpTo.Epoch != c.about.Epoch {
		return ErrStale.withf("cluster %s: health of epoch %d, the region is in epoch %d", f.Cluster, f.UpTo.Epoch, c.about.Epoch)
	}
	if err := checkTenure(cluster, max(f.UpTo.Tenure, 1)); err != nil { // tenure 0 would disable the check
		return err
	}
	if limit := (cluster.HealthTenure/leaseStep + 1) * leaseStep; f.UpTo.Tenure >= limit {
		return ErrInvalid.withf("cluster %s: health term %d was never granted; the last was %d",
			f.Cluster, f.UpTo.Tenure, cluster.HealthTenure)
	}
	if f.UpTo.Compare(cluster.Confirmed) < 0 {
		return ErrStale.withf("cluster %s: health up to %s is folded already, %s is older", f.Cluster, cluster.Confirmed, f.UpTo)
	}
	return nil
}

// fold applies one health change to the tables, if its endpoint is known.
func (c *change) fold(tables map[catalog.SetKey]map[string]catalog.Health, key catalog.SetKey, ch catalog.HealthChange) {
	set := c.Set(key)
	if set == nil {
		return
	}
	if !slices.ContainsFunc(set.Endpoints, func(e catalog.Endpoint) bool { return e.ID == ch.Endpoint }) {
		return
	}
	if tables[key] == nil {
		tables[key] = map[string]catalog.Health{}
		if old := c.Health(key); old != nil {
			tables[key] = maps.Clone(old.Health)
		}
	}
	tables[key][ch.Endpoint] = ch.Health
}

func checkSet(set *catalog.EndpointSet) error {
	if err := set.Service.Validate(); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	if len(set.Endpoints) > maxEndpoints || len(set.Ports) > maxPorts {
		return ErrInvalid.withf("set %s: %d endpoints and %d ports exceed the bounds of %d and %d", set.SetKey, len(set.Endpoints), len(set.Ports), maxEndpoints, maxPorts)
	}
	if set.AffinitySeconds > catalog.MaxAffinitySeconds {
		return ErrInvalid.withf("set %s: session affinity of %d seconds, expected at most %d", set.SetKey, set.AffinitySeconds, catalog.MaxAffinitySeconds)
	}
	if err := catalog.ValidateIdentities(set.Identities...); err != nil {
		return ErrInvalid.withf("set %s: %v", set.SetKey, err)
	}
	if err := set.ValidateSidecars(); err != nil {
		return ErrInvalid.withf("set %s: %v", set.SetKey, err)
	}
	if err := set.Properties.Validate(); err != nil {
		return ErrInvalid.withf("set %s: properties: %v", set.SetKey, err)
	}
	if set.Check != nil {
		if err := set.Check.Detail.Validate(); err != nil {
			return ErrInvalid.withf("set %s: %v", set.SetKey, err)
		}
	}
	if err := checkHosts(set); err != nil {
		return err
	}
	ids := make(map[string]bool, len(set.Endpoints))
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		if e.ID == "" || len(e.ID) > maxField || ids[e.ID] {
			return ErrInvalid.withf("set %s: endpoint id %q is empty, too long or listed twice", set.SetKey, brief.Prefix(e.ID, 64))
		}
		ids[e.ID] = true
		if !e.Address.IsValid() || e.Weight < 1 || e.Weight > 65535 {
			return ErrInvalid.withf("set %s: endpoint %s needs an address and a weight of 1 to 65535", set.SetKey, e.ID)
		}
		if len(e.Ports) > maxPorts || max(len(e.Zone), len(e.Hostname), len(e.Origin)) > maxField || e.Slot > catalog.MaxSlots {
			return ErrInvalid.withf("set %s: endpoint %s exceeds a bound", set.SetKey, e.ID)
		}
	}
	return nil
}
