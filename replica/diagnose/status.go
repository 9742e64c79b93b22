package diagnose

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/replication"
)

// Status returns the answer to "federator status", without the build information.
func (v *View) Status() *pb.StatusResponse {
	out := &pb.StatusResponse{
		TrustDomain: v.TrustDomain, Zone: v.Zone, Self: replication.ReplicaToPB(&v.Self),
		Time: timestamppb.New(v.Now), Uptime: durationpb.New(v.Now.Sub(v.Started)),
		Ready: len(v.WaitingFor) == 0, WaitingFor: v.WaitingFor, Isolated: v.Conditions.Isolated,
		Raft: v.raft(), Services: uint32(len(v.Services)), Imports: v.Imports.toProto(), Notes: v.notes(),
	}
	facts := v.Facts()
	for _, snapshot := range v.Features {
		if w, ok := snapshot.(feature.StatusWriter); ok {
			w.WriteStatus(facts, out)
		}
	}
	for _, u := range v.Unreached {
		if u.Replica == v.Self.Name {
			out.AddressProblems = append(out.AddressProblems, u.String())
		}
	}
	for _, p := range v.checkUDP() {
		out.AddressProblems = append(out.AddressProblems, p.Found)
	}
	for _, r := range v.Regions {
		region := v.regionStatus(r)
		region.Evacuated = slices.ContainsFunc(out.Evacuations, func(e *pb.EvacuationInfo) bool { return e.GetRegion() == r.Name })
		out.Regions = append(out.Regions, region)
		out.Endpoints += uint32(r.endpoints)
	}
	for _, c := range v.Clusters {
		out.Clusters = append(out.Clusters, v.clusterStatus(&c))
	}
	return out
}

// notes says whether DNS is off, and how far an upgrade has come.
func (v *View) notes() (notes []string) {
	if !v.DNS {
		notes = append(notes, "this replica does not serve DNS; to change that, start it with --dns HOST:PORT")
	}
	byBuild := map[string][]string{}
	for _, m := range v.Members {
		if m.Build != "" {
			byBuild[m.Build] = append(byBuild[m.Build], m.Replica.Region+"/"+m.Replica.Name)
		}
		if m.Replica.Region == v.Self.Region && m.MaxProtocol < state.Protocol {
			notes = append(notes, "the region cannot use newer features until replica "+m.Replica.Name+" is upgraded")
		}
	}
	if len(byBuild) > 1 {
		describe := func(build string) string { return build + " on " + brief.List(byBuild[build], 3) }
		notes = append(notes, "an upgrade is not finished: "+strings.Join(lists.Map(slices.Sorted(maps.Keys(byBuild)), describe), "; "))
	}
	return notes
}

func (v *View) clusterStatus(c *ClusterView) *pb.ClusterStatus {
	out := &pb.ClusterStatus{
		Name: c.Name, Region: c.Region, HealthOwner: c.HealthOwner,
		SourceError: c.SourceError, StaleSince: feature.Timestamp(c.StaleSince),
		Services: uint32(c.services), Endpoints: uint32(c.endpoints), Unhealthy: uint32(c.unhealthy), Refused: uint32(c.refused),
	}
	if since, unreachable := v.unreachableSince(c); unreachable { // its record is only the last thing that it reported
		out.SourceError, out.StaleSince = "no replica of the cluster answers", feature.Timestamp(since)
	}
	return out
}

// unreachableSince reports whether no replica of a cluster answers, alone or together with its region.
func (v *View) unreachableSince(c *ClusterView) (time.Time, bool) {
	if r := v.region(c.Region); r != nil && !r.Own && (r.Reach != catalog.Reachable || v.Conditions.Isolated) {
		return cmp.Or(r.Since, r.lastContact, v.Started), true
	}
	for _, snapshot := range v.Features {
		if probed, ok := snapshot.(reachability.Snapshot); ok && probed[c.Name].Region == c.Region {
			return probed[c.Name].Since, true
		}
	}
	return time.Time{}, false
}

func (v *View) raft() *pb.RaftStatus {
	out := &pb.RaftStatus{
		State: strings.ToLower(v.Stats.State), Leader: catalog.ReplicaName(v.Stats.Leader), Term: v.Stats.Term,
		CommitIndex: v.Stats.CommitIndex, AppliedIndex: v.Stats.Applied, SnapshotIndex: v.Stats.Snapshot,
	}
	for _, server := range v.Stats.Servers {
		if server.Voter {
			out.Voters = append(out.Voters, catalog.ReplicaName(server.ID))
		} else {
			out.Standbys = append(out.Standbys, catalog.ReplicaName(server.ID))
		}
	}
	slices.Sort(out.Voters)
	slices.Sort(out.Standbys)
	if !slices.Contains(out.Voters, v.Self.Name) {
		out.State = "standby"
	}
	if !v.Stats.LastContact.IsZero() {
		out.LastContact = durationpb.New(v.Now.Sub(v.Stats.LastContact))
	}
	for _, err := range v.RaftErrors {
		if state.CodeOf(err) == state.ErrHalted.Code {
			out.State, out.Halted = "halted", err.Error()
		}
	}
	return out
}

func (v *View) regionStatus(r *RegionView) *pb.RegionStatus {
	out := &pb.RegionStatus{
		Name: r.Name, Own: r.Own, Authority: r.Authority, Removed: r.removed(),
		Epoch: r.Version.Epoch, Seq: r.Version.Seq,
		Reach: r.Reach.String(), ReachSince: feature.Timestamp(r.Since), Freshness: v.freshness(r),
		Replicas: uint32(r.replicas), ReplicasAlive: uint32(r.alive), Rtt: feature.Duration(r.RTT), Skew: feature.Duration(r.skew),
		Clusters: uint32(r.Clusters), Services: uint32(r.services), Endpoints: uint32(r.endpoints), Note: v.note(r),
	}
	if r.removed() {
		out.Reach = "removed" // it gets no heartbeats, so failure detection has no result
	} else if !r.Own && r.Reach == catalog.Reachable && (v.Conditions.Isolated || r.hasNoData() && r.lastContact.IsZero()) {
		out.Reach = catalog.Silent.String() // failure detection has no result either for a region whose replicas are unknown
	}
	if t := v.Conditions.Topology; t != nil {
		out.Network = t.Networks[r.Name]
	}
	if r.Own {
		out.Leader = catalog.ReplicaName(v.Stats.Leader)
	}
	if l := r.Link; l != nil {
		out.Lag, out.StreamFrom, out.StreamError = l.Lag(), l.Upstream, l.Error
		if l.Upstream != "" && !l.Direct {
			out.RelayedBy = v.Self.Region // another replica of this region relays the stream
		}
		if !l.LastEvent.IsZero() {
			out.DataAge = durationpb.New(max(0, v.Now.Sub(l.LastEvent)))
		}
	}
	return out
}

const (
	// freshFor is how old a region's data may be without being called stale.
	freshFor = 5 * time.Second
	// lostAfter is the age at which a region's data is reported as lost.
	lostAfter = 10 * time.Minute
)

// freshness classifies a region's data as own, fresh, stale or lost. Data is also stale as soon as
// failure detection reports the region as unreachable.
func (v *View) freshness(r *RegionView) string {
	if r.Own {
		return "own"
	}
	last := v.Started // without a stream event, the data is from the disk cache, and its age counts from the start
	if r.Link != nil && !r.Link.LastEvent.IsZero() {
		last = r.Link.LastEvent
	}
	age := v.Now.Sub(last)
	switch {
	case r.Version == (catalog.Version{}) || age > lostAfter:
		return "lost"
	case r.Link == nil || r.Link.LastEvent.IsZero() || age > freshFor:
		return "stale"
	case r.Reach != catalog.Reachable || v.Conditions.Isolated:
		return "stale"
	}
	return "fresh"
}

// Proto returns the replica as "federator members" lists it.
func (m *MemberView) Proto() *pb.Member {
	out := &pb.Member{Replica: replication.ReplicaToPB(&m.Replica), Role: m.Role, State: m.Liveness, Self: m.Self}
	if m.RTT > 0 {
		out.Rtt = durationpb.New(m.RTT)
	}
	if !m.LastEvidence.IsZero() {
		out.LastSeen = timestamppb.New(m.LastEvidence)
	}
	return out
}
