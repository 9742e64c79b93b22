package live

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/livepb"
)

// At least this many changes of each sort are kept.
const (
	keptEndpointChanges = 1000
	keptRegionChanges   = 20
)

// history holds the recent health changes, the oldest first. Regions have their own list, because a
// failing region changes thousands of endpoints. Elements are only appended, so a copy stays valid.
type history struct {
	endpoints, regions []*livepb.HealthChange
}

func appendBounded(list []*livepb.HealthChange, kept int, change *livepb.HealthChange) []*livepb.HealthChange {
	if len(list) >= 2*kept {
		list = slices.Clone(list[kept:])
	}
	return append(list, change)
}

func (h *history) compareRegions(before, after *catalog.Conditions, now time.Time) {
	for _, region := range after.Regions() {
		if was, known := before.Reach[region]; known && was != after.Reach[region] {
			h.regions = appendBounded(h.regions, keptRegionChanges, &livepb.HealthChange{
				Time: timestamppb.New(now), Region: region, Before: was.String(), After: after.Reach[region].String(),
			})
		}
	}
}

// compareEndpoints records the changes of the endpoints that both states of a service have. The
// first health check of an endpoint is a change only if it fails.
func (h *history) compareEndpoints(before, after *catalog.Service, now time.Time) {
	for at, b := range after.Backends {
		if at >= len(before.Backends) || before.Backends[at].Set.Cluster != b.Set.Cluster {
			at = slices.IndexFunc(before.Backends, func(old catalog.Backend) bool { return old.Set.Cluster == b.Set.Cluster })
		}
		if at < 0 {
			continue
		}
		old := before.Backends[at]
		if old.Set == b.Set && slices.Equal(old.Health, b.Health) {
			continue
		}
		healthOf := make(map[string]catalog.Health, len(old.Health))
		for i, health := range old.Health {
			healthOf[old.Set.Endpoints[i].ID] = health
		}
		for i, health := range b.Health {
			e := &b.Set.Endpoints[i]
			if was, known := healthOf[e.ID]; known && was != health && (was != catalog.Unknown || health != catalog.Healthy) {
				word := health.String()
				if isStandby(&b, health) {
					word = "takes no writes"
				}
				h.endpoints = appendBounded(h.endpoints, keptEndpointChanges, &livepb.HealthChange{
					Time: timestamppb.New(now), Region: b.Region, Service: after.Name.String(), Address: e.Address.String(),
					Before: was.String(), After: word,
				})
			}
		}
	}
}

// recent returns up to limit changes of regions, and up to limit changes of the endpoints of one
// service or of all, the newest first.
func (h history) recent(service string, limit int) []*livepb.HealthChange {
	var found []*livepb.HealthChange
	for _, change := range slices.Backward(h.endpoints) {
		if len(found) < limit && (service == "" || change.GetService() == service) {
			found = append(found, change)
		}
	}
	found = append(found, h.regions[max(0, len(h.regions)-limit):]...)
	slices.SortStableFunc(found, func(a, b *livepb.HealthChange) int { return b.GetTime().AsTime().Compare(a.GetTime().AsTime()) })
	return found
}
