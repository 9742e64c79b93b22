package drillrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/apierror"
	"github.com/federator/federator/internal/kinds/objectapi"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/peering/pb"
)

// evacuations lists the active evacuations, ordered by region.
func evacuations(facts *feature.Facts) []*pb.EvacuationInfo {
	var out []*pb.EvacuationInfo
	for _, o := range facts.Living(catalog.KindEvacuation) {
		// The catalog decides whether the evacuation is still active, so that a writer whose clock is
		// ahead cannot extend it.
		if e, ok := facts.Conditions.Evacuations[o.Name]; ok {
			out = append(out, evacuationInfo(facts, e, o))
		}
	}
	return out
}

// evacuationInfo converts an evacuation for the operator API.
func evacuationInfo(facts *feature.Facts, e catalog.Evacuation, o *catalog.Object) *pb.EvacuationInfo {
	return &pb.EvacuationInfo{
		Region: e.Region, Started: timestamppb.New(e.Started), Duration: durationpb.New(time.Duration(e.Duration)),
		Until:     timestamppb.New(e.Until()),
		Remaining: durationpb.New(min(e.Until().Sub(facts.Now), time.Duration(e.Duration))),
		Reason:    e.Reason, Meta: objectapi.MetaOf(o), Ignored: ignoredEvacuation(facts, e.Region), Forced: e.Forced,
	}
}

// ignoredEvacuation lists the services for which the safety rules ignore the evacuation of a region, with the
// reasons. It returns "" if there are none.
func ignoredEvacuation(facts *feature.Facts, region string) string {
	if _, ok := facts.Conditions.Evacuations[region]; !ok {
		return ""
	}
	var spared []string
	for _, s := range facts.Services {
		if !slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool { return b.Region == region }) {
			continue
		}
		for _, o := range locality.Safety(locality.Input{Service: s, Conditions: facts.Conditions}).Ignored {
			if o.Cause == locality.Evacuated && o.Region == region {
				spared = append(spared, fmt.Sprintf("%s (it %s)", s.Name, o.Reason()))
			}
		}
	}
	if len(spared) == 0 {
		return ""
	}
	return fmt.Sprintf("for %d service(s): %s", len(spared), strings.Join(brief.Most(spared, 5), "; "))
}

// Problem evacuated (info): A region is [evacuated](failover.md#evacuate-a-region).
//
// Problem evacuation-ignored (warning): Some services still use an evacuated region, because they have no other endpoints or a safety
// rule requires it.

// checkEvacuations reports active evacuations, and the services for which they are ignored.
func checkEvacuations(facts *feature.Facts) []feature.Problem {
	var out []feature.Problem
	for _, e := range evacuations(facts) {
		subject := "region " + e.GetRegion()
		out = append(out, feature.Problem{Severity: feature.Info, Code: "evacuated", Subject: subject,
			Expected: "the region receives traffic",
			Found: fmt.Sprintf("evacuated for another %s by %s",
				brief.About(e.GetRemaining().AsDuration()), e.GetMeta().GetActor()),
			Action:  "the evacuation ends automatically; to stop it now, run federator evacuate " + e.GetRegion() + " --stop",
			Since:   e.GetStarted().AsTime(),
			Affects: feature.OfRegion(e.GetRegion())})
		if e.GetIgnored() != "" {
			out = append(out, feature.Problem{Severity: feature.Warning, Code: "evacuation-ignored", Subject: subject,
				Expected: "the evacuation applies to all services",
				Found:    "the evacuation is ignored " + e.GetIgnored(),
				Action: "make sure that these services have healthy endpoints in another region; " +
					"to override the safety rules of a policy, repeat the evacuation with --force",
				Affects: feature.OfRegion(e.GetRegion())})
		}
	}
	return out
}

// The bounds of an evacuation.
const (
	minEvacuation = time.Second
	maxEvacuation = 24 * time.Hour
	maxReason     = 256 // bytes
)

// ListEvacuations lists the active evacuations.
func (s *Service) ListEvacuations(_ context.Context, r *pb.ListEvacuationsRequest) (*pb.ListEvacuationsResponse, error) {
	facts := s.facts(s.Catalog.Services())
	facts.Objects = s.All()
	part, next, err := objectapi.Page(r.GetPage(), evacuations(facts), (*pb.EvacuationInfo).GetRegion, objectapi.Itself)
	return &pb.ListEvacuationsResponse{Evacuations: part, NextPage: next}, err
}

// Evacuate moves all traffic away from a region. If the region is already evacuated, the duration
// starts again.
func (s *Service) Evacuate(ctx context.Context, r *pb.EvacuateRequest) (*pb.EvacuationInfo, error) {
	duration := r.GetDuration().AsDuration()
	switch known := s.Known.Regions(); {
	case !slices.Contains(known, r.GetRegion()):
		return nil, apierror.Missing("region", r.GetRegion(), known)
	case duration < minEvacuation || duration > maxEvacuation:
		return nil, apierror.Invalid("an evacuation lasts %s to %s, found %s; to extend it, repeat the command later", minEvacuation,
			maxEvacuation, duration)
	case len(r.GetReason()) > maxReason:
		return nil, apierror.Invalid("the reason is too long (limit %d bytes, found %d)", maxReason, len(r.GetReason()))
	}
	e := catalog.Evacuation{Region: r.GetRegion(), Started: s.Now().UTC(), Duration: catalog.Duration(duration), Reason: r.GetReason(),
		Forced: r.GetForce()}
	o, err := s.Write(ctx, catalog.ObjectKey{Kind: catalog.KindEvacuation, Name: e.Region}, e)
	if err != nil {
		return nil, err
	}
	facts := s.facts(s.Catalog.Services())
	facts.Conditions = withEvacuation(facts.Conditions, e)
	return evacuationInfo(facts, e, o), nil
}

// StopEvacuation ends the evacuation of a region.
func (s *Service) StopEvacuation(ctx context.Context, r *pb.StopEvacuationRequest) (*pb.StopEvacuationResponse, error) {
	if err := s.Delete(ctx, catalog.KindEvacuation, r.GetRegion()); err != nil {
		return nil, err
	}
	return &pb.StopEvacuationResponse{}, nil
}

// withEvacuation returns a copy of the conditions that includes the evacuation.
func withEvacuation(c *catalog.Conditions, e catalog.Evacuation) *catalog.Conditions {
	next := *c
	next.Evacuations = maps.Clone(c.Evacuations)
	if next.Evacuations == nil {
		next.Evacuations = map[string]catalog.Evacuation{}
	}
	next.Evacuations[e.Region] = e
	return &next
}
