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
	"github.com/federator/federator/locality"
)

// perPercent is one percent in parts per million.
const perPercent = locality.Unit / 100

// describeAll describes evacuations in the two lists of the API. The first has those that take a whole region at once.
func describeAll(facts *feature.Facts, active []*catalog.ActiveEvacuation) (ofRegions, others []*pb.EvacuationInfo) {
	for _, e := range active {
		if info := describe(facts, e); info.Scope == nil {
			ofRegions = append(ofRegions, info)
		} else {
			others = append(others, info)
		}
	}
	slices.SortStableFunc(ofRegions, func(a, b *pb.EvacuationInfo) int { return strings.Compare(a.Region, b.Region) })
	return ofRegions, others
}

func describe(facts *feature.Facts, e *catalog.ActiveEvacuation) *pb.EvacuationInfo {
	info := &pb.EvacuationInfo{
		Region:           e.Scope.Region,
		Started:          timestamppb.New(e.Started),
		Duration:         durationpb.New(e.Shape.Length()),
		Until:            timestamppb.New(e.Until()),
		Remaining:        durationpb.New(min(e.Until().Sub(facts.Now), e.Shape.Length())),
		Reason:           e.Reason,
		Forced:           e.Forced,
		CloseConnections: e.CloseConnections,
		Meta:             objectapi.MetaOf(e.Object),
		NotFollowedBy:    unreachableRegions(facts),
	}
	info.Ignored, info.MovesNothing = ignoredBy(facts, e.Scope, e.Object.Name)
	if e.CloseAllAfter > 0 {
		info.CloseAllAfter = durationpb.New(time.Duration(e.CloseAllAfter))
	}
	if e.TakesRegionAtOnce() {
		return info
	}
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
