package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/peering/pb"
)

// Evacuations lists the active evacuations, ordered by region.
func (v *View) Evacuations() []*pb.EvacuationInfo {
	var out []*pb.EvacuationInfo
	for _, o := range living(v.Objects, catalog.KindEvacuation) {
		// The catalog decides whether the evacuation is still active, so that a writer whose clock is
		// ahead cannot extend it.
		if e, ok := v.Conditions.Evacuations[o.Name]; ok {
			out = append(out, v.Evacuation(e, o))
		}
	}
	return out
}

// Evacuation converts an evacuation for the operator API.
func (v *View) Evacuation(e catalog.Evacuation, o *catalog.Object) *pb.EvacuationInfo {
	return &pb.EvacuationInfo{
		Region: e.Region, Started: timestamppb.New(e.Started), Duration: durationpb.New(time.Duration(e.Duration)), Until: timestamppb.New(e.Until()),
		Remaining: durationpb.New(min(e.Until().Sub(v.Now), time.Duration(e.Duration))),
		Reason:    e.Reason, Meta: metaOf(o), Ignored: v.ignored(e.Region), Forced: e.Forced,
	}
}

// ignored lists the services for which the safety rules ignore the evacuation of a region, with the
// reasons. It returns "" if there are none.
func (v *View) ignored(region string) string {
	if _, ok := v.Conditions.Evacuations[region]; !ok {
		return ""
	}
	var spared []string
	for _, s := range v.Services {
		if !slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool { return b.Region == region }) {
			continue
		}
		for _, o := range locality.Safety(locality.Input{Service: s, Conditions: v.Conditions}).Ignored {
			if o.Cause == locality.Evacuated && o.Region == region {
				spared = append(spared, fmt.Sprintf("%s (it %s)", s.Name, o.Reason()))
			}
		}
	}
	if len(spared) == 0 {
		return ""
	}
	return fmt.Sprintf("for %d service(s): %s", len(spared), strings.Join(most(spared, 5), "; "))
}
