package consensus

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/peering/enroll"
)

// ForwardedKey is the gRPC metadata key that marks a forwarded call.
const ForwardedKey = "federator-forwarded"

// OnLeader forwards a call that a standby cannot handle to the leader. A call is forwarded at most once,
// because two replicas could each believe that the other is the leader.
func OnLeader[T any](ctx context.Context, g *Region, call func(context.Context, *grpc.ClientConn) (T, error)) (T, error) {
	var zero T
	leader, _ := g.Leader()
	if g.IsLeader() || leader == "" || Forwarded(ctx) {
		return zero, WireError(fmt.Errorf("%w: no replica that can handle the request is reachable in region %s", enroll.ErrUnavailable, g.members.Self.Region))
	}
	for _, s := range g.members.Siblings() {
		if s.RaftID() != leader {
			continue
		}
		c, err := g.peers.Client(s)
		if err != nil {
			return zero, err
		}
		return call(metadata.AppendToOutgoingContext(ctx, ForwardedKey, "1"), c)
	}
	return zero, WireError(fmt.Errorf("%w: the leader %s is not known", enroll.ErrUnavailable, leader))
}

// Forwarded reports whether another replica forwarded the current call.
func Forwarded(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, ForwardedKey)) > 0
}
