package evacuation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// perPercent is one percent in parts per million.
const perPercent = locality.Unit / 100

// ofRegions describes the active evacuations of whole regions, ordered by region.
func ofRegions(facts *feature.Facts) (out []*pb.EvacuationInfo) {
	for _, o := range facts.Living(catalog.KindEvacuation) {
		// The catalog decides whether the evacuation is still active, so that a writer whose clock is
		// ahead cannot extend it.
		if e, ok := facts.Conditions.Evacuations[o.Name]; ok {
			out = append(out, describeRegion(facts, e, o))
		}
	}
	return out
}

func describeRegion(facts *feature.Facts, e catalog.Evacuation, o *catalog.Object) *pb.EvacuationInfo {
	info := describe(facts, catalog.Scope{Region: e.Region}, "", e.Started, time.Duration(e.Duration))
	info.Reason = e.Reason
	info.Forced = e.Forced
	info.CloseConnections = e.CloseConnections
	if e.CloseAllAfter > 0 {
		info.CloseAllAfter = durationpb.New(time.Duration(e.CloseAllAfter))
	}
	info.Meta = objectapi.MetaOf(o)
	info.NotFollowedBy = unreachableRegions(facts)
	return info
}

func describeScoped(facts *feature.Facts, e *catalog.ActiveEvacuation) *pb.EvacuationInfo {
	info := describe(facts, e.Scope, e.Object.Name, e.Started, e.Shape.Length())
	info.Reason = e.Reason
	info.Forced = e.Forced
	info.CloseConnections = e.CloseConnections
	if e.CloseAllAfter > 0 {
		info.CloseAllAfter = durationpb.New(time.Duration(e.CloseAllAfter))
	}
	info.Meta = objectapi.MetaOf(e.Object)
	info.NotFollowedBy = unreachableRegions(facts)
	info.Scope = &pb.EvacuationScope{
		Zone:         e.Scope.Zone,
		Cluster:      e.Scope.Cluster,
		Percent:      float64(e.Target) / perPercent,
		MovedPercent: float64(e.Share) / perPercent,
		Phase:        string(e.Phase),
	}
	if e.Scope.Service != (catalog.ServiceName{}) {
		info.Scope.Service = e.Scope.Service.String()
	}
	if e.FromCluster() {
		info.Scope.KubernetesObject = e.Object.Name
	}
	return info
}

func describeAllScoped(facts *feature.Facts, active []*catalog.ActiveEvacuation) []*pb.EvacuationInfo {
	return lists.Map(active, func(e *catalog.ActiveEvacuation) *pb.EvacuationInfo { return describeScoped(facts, e) })
}

// describe fills in what both kinds have in common. name is as in [locality.Omission.Evacuation].
func describe(facts *feature.Facts, scope catalog.Scope, name string, started time.Time, length time.Duration) *pb.EvacuationInfo {
	until := started.Add(length)
	ignored, movesNothing := ignoredBy(facts, scope, name)
	return &pb.EvacuationInfo{
		Region:       scope.Region,
		Started:      timestamppb.New(started),
		Duration:     durationpb.New(length),
		Until:        timestamppb.New(until),
		Remaining:    durationpb.New(min(until.Sub(facts.Now), length)),
		Ignored:      ignored,
		MovesNothing: movesNothing,
	}
}

// ScopeOf returns the scope of a described evacuation.
func ScopeOf(e *pb.EvacuationInfo) catalog.Scope {
	service, _ := catalog.ParseServiceName(e.GetScope().GetService()) // zero if there is none
	return catalog.Scope{Region: e.GetRegion(), Zone: e.GetScope().GetZone(), Cluster: e.GetScope().GetCluster(), Service: service}
}

// ignoredBy lists the services that ignore an evacuation, with the reasons. It returns "" if there are none.
func ignoredBy(facts *feature.Facts, scope catalog.Scope, name string) (text string, movesNothing bool) {
	if missing := missingScope(facts, scope); missing != "" {
		return "because " + missing, true
	}
	var spared []string
	moved := 0
	for _, s := range facts.Services {
		inRegion := func(b catalog.Backend) bool { return b.Region == scope.Region }
		if !scope.Concerns(s.Name) || !slices.ContainsFunc(locality.AllBackends(s), inRegion) {
			continue
		}
		before := len(spared)
		for _, o := range locality.Safety(locality.Input{Service: s, Conditions: facts.Conditions}).Ignored {
			if o.Cause == locality.Evacuated && o.Region == scope.Region && o.Evacuation == name {
				spared = append(spared, fmt.Sprintf("%s (it %s)", s.Name, o.Reason()))
			}
		}
		if len(spared) == before && slices.ContainsFunc(locality.AllBackends(s), scope.Touches) {
			moved++
		}
	}
	if len(spared) == 0 {
		return "", false
	}
	return fmt.Sprintf("for %d service(s): %s", len(spared), strings.Join(brief.Most(spared, feature.MaxListed), "; ")), moved == 0
}

// missingScope says why a scope does not exist, or returns "". A zone without endpoints may be one on which work goes on.
func missingScope(facts *feature.Facts, scope catalog.Scope) string {
	if _, known := facts.Conditions.Reach[scope.Region]; !known && !slices.Contains(facts.Members, scope.Region) {
		return "there is no region " + scope.Region
	}
	if region := facts.Conditions.ClusterRegion[scope.Cluster]; region != "" && region != scope.Region {
		return fmt.Sprintf("cluster %s is in region %s", scope.Cluster, region)
	}
	return ""
}

// unreachableRegions names the regions that may not have learned of a change.
func unreachableRegions(facts *feature.Facts) (out []string) {
	for _, region := range facts.Conditions.Regions() {
		if facts.Conditions.Reach[region] != catalog.Reachable {
			out = append(out, region+" (unreachable from this replica)")
		}
	}
	return out
}
