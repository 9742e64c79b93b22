package operator

import (
	"fmt"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy/traffic"
)

// reasonExpired is the status of a traffic policy that has nothing but an expired fault.
const reasonExpired = "Expired"

// markExpiredFaults adds to the statuses of traffic policies what the catalog does not record,
// because it depends on the time.
func (s *Server) markExpiredFaults(statuses map[objectID]*kindspb.Status) {
	objects := s.objects()
	for _, kind := range []string{traffic.TrafficPolicy.StoredAs(), traffic.TrafficPolicy.StoredFromClusterAs()} {
		for _, stored := range living(objects, catalog.ObjectKind(kind)) {
			o := traffic.Decode(traffic.Stored{Kind: kind, Name: stored.Name, WrittenAt: metaOf(stored).GetWritten().AsTime(), Spec: stored.Spec})
			policy := traffic.Effective{Settings: o.Policy.Settings, Sources: map[string]traffic.Source{"fault": {WrittenAt: o.WrittenAt}}}
			status, active := statuses[objectID{o.Cluster, o.Namespace + "/" + o.Name}], policy.At(s.Now())
			if !status.GetAccepted() || policy.Fault == nil || active.Fault != nil {
				continue
			}
			remedy := "set a later expiresAt"
			if policy.Fault.Duration != nil {
				remedy = "change its duration, or delete the policy and apply it again"
			}
			status.Problems = append(status.Problems, fmt.Sprintf("the fault expired at %s; to restart it, %s", policy.FaultEnd().UTC().Format(time.RFC3339), remedy))
			if string(encodeSpec(active.Settings)) == "{}" {
				status.Accepted, status.Reason = false, reasonExpired
			}
		}
	}
}
