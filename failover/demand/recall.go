package demand

import (
	"context"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/demandpb"
)

// Demand is not stored, so a replica that starts has none. If the leader of a region cannot tell it either, because that is
// unreachable or has just started too, the other replicas' copies fill the gap.

// maxRecalls is how many replicas must answer that they have no copy before none is assumed to have one.
const maxRecalls = 3

// GetCopy implements [demandpb.DemandServer].
func (x *Service) GetCopy(_ context.Context, r *demandpb.GetCopyRequest) (*demandpb.Copy, error) {
	exists := x.table.has(r.GetRegion())
	published, noted := x.table.of(r.GetRegion())
	services := encoder{}
	for k, rate := range published {
		services.add(k, rate, noted[k])
	}
	return &demandpb.Copy{Exists: exists, Services: services.list()}, nil
}

// recall asks other replicas for their copy of a region's demand. It returns false if it must be tried again.
func (x *Service) recall(ctx context.Context, region string) bool {
	var replicas []catalog.Replica
	reach := x.Catalog.Conditions().Reach
	for _, other := range x.Members.Others() {
		if other != region && reach[other] == catalog.Reachable {
			replicas = append(replicas, x.Members.Of(other)...)
		}
	}
	replicas = append(replicas, x.Members.Siblings()...)
	answers := 0
	for i := 0; i < len(replicas) && answers < maxRecalls; i++ {
		found, err := x.copyOf(ctx, replicas[i], region)
		if found.GetExists() {
			x.table.adopt(region, found.GetServices(), time.Now())
			return true
		}
		if err == nil {
			answers++
		}
	}
	isAlone := len(x.Members.Others())+len(x.Members.Siblings()) == 0
	if region == x.Region && (answers > 0 || isAlone) {
		x.isFirst.Store(true)
	}
	return answers > 0 || isAlone
}

func (x *Service) copyOf(ctx context.Context, replica catalog.Replica, region string) (*demandpb.Copy, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, closer, err := x.Dial(ctx, replica)
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	return demandpb.NewDemandClient(conn).GetCopy(ctx, &demandpb.GetCopyRequest{Region: region})
}
