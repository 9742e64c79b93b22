package xdsserver

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/presencepb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/xds/presence"
)

const reviewSidecarsEvery = 2 * time.Second

// reviewSidecars periodically checks whether the sidecars that disconnected from this replica have reached another one.
func (p *Port) reviewSidecars(ctx context.Context) error {
	for wait.Poll(ctx, reviewSidecarsEvery) {
		p.Sidecars.Review(time.Now(), func(keys []string) (map[string]time.Duration, bool) { return p.findElsewhere(ctx, keys) })
	}
	return nil
}

// findElsewhere asks the region's other replicas how long ago they last saw the sidecars with these keys; see [presence.Ask]. The
// result is complete only if a majority of the replicas answers, because this replica may itself be cut off.
func (p *Port) findElsewhere(ctx context.Context, keys []string) (ages map[string]time.Duration, complete bool) {
	answers := askSiblings(ctx, p, presencepb.NewPresenceClient, presencepb.PresenceClient.Find, &presencepb.FindRequest{Keys: keys})
	ages = map[string]time.Duration{}
	answering := 1 // this replica counts too
	for _, a := range answers {
		if a.Err == nil {
			answering++
		}
		for key, age := range a.Answer.GetAges() {
			if least, found := ages[key]; !found || age.AsDuration() < least {
				ages[key] = age.AsDuration()
			}
		}
	}
	return ages, 2*answering > len(answers)+1
}

// presenceService answers the other replicas of the region.
type presenceService struct {
	presencepb.UnimplementedPresenceServer
	table *presence.Table
}

func (s presenceService) Find(_ context.Context, r *presencepb.FindRequest) (*presencepb.FindResponse, error) {
	if n := len(r.GetKeys()); n > presence.MaxKeys {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d keys, found %d", presence.MaxKeys, n)
	}
	out := &presencepb.FindResponse{Ages: map[string]*durationpb.Duration{}}
	for key, age := range s.table.Ages(r.GetKeys(), time.Now()) {
		out.Ages[key] = durationpb.New(age)
	}
	return out, nil
}
