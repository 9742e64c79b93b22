package operator

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/rollout"
	"github.com/federator/federator/internal/rollout/canary"
)

// reasonNoRecord is the status of a Rollout document whose rollout is no longer retained.
const reasonNoRecord = rollout.UnknownPhase

// rolloutStatuses returns the state of the rollout that each document declares.
func (s *Server) rolloutStatuses(k *kinds.Kind) map[objectID]*kindspb.Status {
	all := map[objectID]*kindspb.Status{}
	for _, o := range living(s.objects(), k.StoredAs) {
		var spec canary.Spec
		if json.Unmarshal(o.Spec, &spec) == nil {
			all[objectID{name: o.Name}] = s.rolloutStatus(o.Name, spec)
		}
	}
	return all
}

// rolloutStatus describes the latest rollout with the spec of a document. It is accepted unless it has failed.
func (s *Server) rolloutStatus(document string, spec canary.Spec) *kindspb.Status {
	namespace, _, _ := strings.Cut(document, "/")
	h := s.Catalog.RolloutsOf(catalog.ServiceName{Namespace: namespace, Name: spec.Service})
	if h.Active.Backend.Name == spec.To {
		return &kindspb.Status{Accepted: true, Reason: canary.Finished.Phase()}
	}
	for _, v := range slices.Backward(h.Rollouts) {
		if !v.HasSpec(spec) {
			continue
		}
		status := &kindspb.Status{Accepted: v.Abort == nil, Reason: v.State.Phase()}
		switch {
		case v.Abort != nil:
			status.Problems = []string{fmt.Sprintf("rollout %s ended as %s in region %s: %s", v.ID, v.State, v.Abort.Region, v.Abort.Reason)}
		case v.State == canary.Finished:
			status.Problems = []string{fmt.Sprintf("rollout %s finished, but a later rollout has made %s the active backend", v.ID, h.Active.Backend)}
		default:
			status.Problems = unusualHolds(v)
		}
		return status
	}
	return &kindspb.Status{Reason: reasonNoRecord, Problems: []string{"the federation has no record of the rollout"}}
}

// unusualHolds says what the regions wait for, except for the interval and for each other.
func unusualHolds(v *canary.View) (holds []string) {
	for _, b := range v.Ballots {
		if code := b.Hold.Code; code != "" && code != canary.HoldInterval && code != canary.HoldRegions {
			holds = append(holds, b.Region+": "+b.Hold.Message)
		}
	}
	return holds
}
