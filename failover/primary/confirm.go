package primary

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/exchange"
)

const (
	// othersWait is how long a starting replica that has the data of one other region waits for the rest. That region may have been
	// down too, and know no more than this one.
	othersWait = 3 * time.Second
	// It looks often at first, because the primary gets no traffic from it meanwhile.
	firstLook   = 10 * time.Millisecond
	slowestLook = 250 * time.Millisecond
)

// awaitConfirmation returns when the replica knows all terms to be current. They are once it has the present data of other regions.
// It also takes what the other replicas of its region know, so that they can restart one by one while all other regions are down.
func (x *Service) awaitConfirmation(ctx context.Context) error {
	var firstSynced time.Time
	for pause := firstLook; !x.Catalog.Confirmation().All && ctx.Err() == nil; pause = wait.Backoff(pause, firstLook, slowestLook) {
		isLoaded := x.Catalog.Version(x.Self.Region) != (catalog.Version{})
		synced := x.Synced()
		if len(synced) == 0 {
			firstSynced = time.Time{}
		} else if firstSynced.IsZero() {
			firstSynced = time.Now()
		}
		hasAll := !slices.ContainsFunc(x.Known.Others(), func(region string) bool { return !slices.Contains(synced, region) })
		if isLoaded && (hasAll || len(synced) > 0 && time.Since(firstSynced) >= othersWait) {
			x.Catalog.Confirm(catalog.Confirmation{All: true})
			return nil
		}
		if isLoaded && x.IsCurrent() { // or its own copy may be older than the term that they confirm
			x.askOwnRegion(ctx)
		}
		wait.For(ctx, pause)
	}
	return nil
}

func (x *Service) askOwnRegion(ctx context.Context) {
	ask := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*primarypb.Confirmation, error) {
		return primarypb.NewPrimariesClient(conn).GetConfirmation(ctx, &primarypb.GetConfirmationRequest{})
	}
	for _, reply := range exchange.Collect(ctx, x.Exchange, nil, ask) {
		theirs := catalog.Confirmation{All: reply.Answer.GetAll()}
		for _, written := range reply.Answer.GetServices() {
			if name, err := catalog.ParseServiceName(written); err == nil {
				theirs.Services = append(theirs.Services, name)
			}
		}
		x.Catalog.Confirm(theirs)
	}
}

// GetConfirmation implements the gRPC service.
func (x *Service) GetConfirmation(context.Context, *primarypb.GetConfirmationRequest) (*primarypb.Confirmation, error) {
	own := x.Catalog.Confirmation()
	return &primarypb.Confirmation{All: own.All, Services: lists.Map(own.Services, catalog.ServiceName.String)}, nil
}
