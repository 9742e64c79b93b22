package diagnose

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
)

// Observer builds the members and regions of a [View] from the stored records, gossip and the replication streams.
type Observer struct {
	Self    catalog.Replica
	Known   *membership.Members
	Catalog *catalog.Catalog
	// Siblings are the replicas in this region's Raft state, including this one.
	Siblings []catalog.Replica
	Gossip   interface {
		Members() []gossip.Member
		Alive(name string) bool
	}
	Links      func() []replication.LinkStatus
	ReachSince func(region string) time.Time
	Answering  func(region string) int // may be nil
}

// Members combines the replica records of all regions with what gossip reports about them.
func (o *Observer) Members(stats state.Stats) []MemberView {
	seen := map[string]gossip.Member{}
	for _, m := range o.Gossip.Members() {
		seen[m.Region+"/"+m.Name] = m
	}
	reach := o.Catalog.Conditions().Reach
	var out []MemberView
	for _, r := range o.replicas() {
		m := MemberView{Replica: r, Member: seen[r.Region+"/"+r.Name], Role: "unknown"}
		m.Self = r.Region == o.Self.Region && r.Name == o.Self.Name
		m.Liveness = remoteLiveness(m.Member)
		if m.Liveness == "alive" && reach[r.Region] != catalog.Reachable {
			m.Liveness = "suspect" // failure detection is faster for a region than for one replica
		}
		if r.Region == o.Self.Region {
			m.Role = consensus.RoleOf(stats, r.RaftID())
			m.Liveness = siblingLiveness(m.Member, m.Self || o.Gossip.Alive(r.Name))
		}
		out = append(out, m)
	}
	return out
}

// replicas returns the replicas of all member regions, ordered by region and name.
func (o *Observer) replicas() []catalog.Replica {
	var out []catalog.Replica
	for _, region := range o.Known.Regions() {
		if region == o.Self.Region {
			out = append(out, o.Siblings...)
			continue
		}
		o.Catalog.Records(region, catalog.RecordReplica, func(rec *catalog.Record) bool {
			out = append(out, *rec.Replica)
			return true
		})
	}
	slices.SortFunc(out, func(a, b catalog.Replica) int {
		return cmp.Or(strings.Compare(a.Region, b.Region), strings.Compare(a.Name, b.Name))
	})
	return out
}

// remoteLiveness rates a replica of another region by its heartbeats (State), and by whether memberlist sees it alive (Gossiping).
func remoteLiveness(m gossip.Member) string {
	switch {
	case m.State == gossip.MemberAlive:
		return "alive"
	case m.State == gossip.MemberSilent && m.Gossiping:
		return "suspect"
	case m.State == gossip.MemberSilent:
		return "dead"
	}
	return "unknown"
}

// siblingLiveness is like remoteLiveness for a replica of this region, which gets several heartbeats a second.
func siblingLiveness(m gossip.Member, alive bool) string {
	switch {
	case alive:
		return "alive"
	case m.State == gossip.MemberAlive:
		return "suspect"
	case m.State == gossip.MemberSilent:
		return "dead"
	}
	return "unknown"
}

// AddRegions adds every known region and its clusters to the view.
func (o *Observer) AddRegions(v *View) {
	registry := map[string]*catalog.Region{}
	for _, region := range o.Known.Registry() {
		registry[region.Name] = region
	}
	links := map[string]*replication.LinkStatus{}
	for _, l := range o.Links() {
		links[l.Region] = &l
	}
	names := map[string]bool{o.Self.Region: true, o.Known.Authority(): true}
	for _, name := range o.Catalog.Known() {
		names[name] = true
	}
	for name := range registry {
		names[name] = true
	}
	for name := range links {
		names[name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		r := &RegionView{
			Name: name, Own: name == o.Self.Region, Authority: name == o.Known.Authority(), designated: name == o.Known.Designated(),
			Record: registry[name], Version: o.Catalog.Version(name), Reach: v.Conditions.Reach[name],
			Since: o.ReachSince(name), Link: links[name], RTT: v.Conditions.RTT[name],
		}
		if o.Answering != nil {
			r.answering = o.Answering(name)
		}
		if r.Own {
			r.Version = v.Stats.Version
		}
		v.Regions = append(v.Regions, r)
		r.countMembers(v.Members)
		r.RTT = cmp.Or(measuredRTT(name, v.Members), r.RTT)
		o.Catalog.Records(name, catalog.RecordCluster, func(rec *catalog.Record) bool {
			v.Clusters = append(v.Clusters, ClusterView{Cluster: *rec.Cluster, Region: name})
			r.Clusters++
			return true
		})
	}
}

// measuredRTT returns the round-trip time to the nearest live replica of another region, or 0. Status prefers it to the
// catalog's times, which are adjusted to keep the order of regions stable.
func measuredRTT(region string, members []MemberView) (rtt time.Duration) {
	for _, m := range members {
		if m.Self && m.Replica.Region == region {
			return 0
		}
		isNearest := m.RTT > 0 && (rtt == 0 || m.RTT < rtt)
		if m.Replica.Region == region && m.Liveness == "alive" && isNearest {
			rtt = m.RTT
		}
	}
	return rtt
}

// countMembers counts the replicas of a region and records the last contact with it.
func (r *RegionView) countMembers(members []MemberView) {
	if r.Link != nil {
		r.lastContact = r.Link.LastEvent
	}
	for _, m := range members {
		if m.Replica.Region != r.Name {
			continue
		}
		r.replicas++
		if m.Liveness == "alive" {
			r.alive++
		}
		if m.LastEvidence.After(r.lastContact) {
			r.lastContact = m.LastEvidence
		}
		if !m.LastEvidence.IsZero() && m.Skew.Abs() > r.skew.Abs() {
			r.skew = m.Skew
		}
	}
}
