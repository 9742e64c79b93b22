package lanes

import (
	"context"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
)

// Feature returns what a replica runs for lanes. Each term as leader starts from a copy of r.
func Feature(r Runner) feature.Feature {
	return feature.Feature{
		Lead:     func(ctx context.Context) { new(r).Lead(ctx) },
		Tasks:    []feature.Task{{Name: "assign slots to the region's endpoints", Every: time.Second, Do: r.enableSlots}},
		Snapshot: func() feature.Snapshot { return NewSnapshot(r.Catalog.LaneTable()) },
	}
}

// Snapshot has the lanes of this replica's own region.
type Snapshot struct {
	Lanes []catalog.Lane
}

// NewSnapshot returns the snapshot of a table, which may be nil.
func NewSnapshot(table *catalog.LaneTable) *Snapshot {
	if table == nil {
		return &Snapshot{}
	}
	return &Snapshot{Lanes: table.Lanes}
}

// WriteStatus adds the lanes to the topology, which the gateways must have written before.
func (s *Snapshot) WriteStatus(f *feature.Facts, status *pb.StatusResponse) {
	if status.Topology != nil {
		status.Topology.Lanes = s.laneStatus(f)
	}
}

func (s *Snapshot) laneStatus(f *feature.Facts) *pb.LaneStatus {
	t := f.Conditions.Topology
	pool := t.PoolOf(t.Region)
	if pool == nil {
		return nil
	}
	out := &pb.LaneStatus{Region: pool.Region}
	eachMissingLane(f, func(catalog.LaneTarget) { out.Missing++ })
	if pool.Region != t.Region {
		return out
	}
	out.Limit = catalog.MaxLanes
	for _, l := range s.Lanes {
		switch l.State {
		case catalog.LaneOpen:
			out.Open++
		case catalog.LaneOpening:
			out.Opening++
		case catalog.LaneReleased:
			out.Released++
		}
	}
	return out
}
