package replica

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/pb"
)

// proposeEncoded forwards an encoded Raft command over c, as a follower does. It returns the response's error code, or "" if
// it has none.
func proposeEncoded(ctx context.Context, c *grpc.ClientConn, encoded []byte) (string, error) {
	a, err := pb.NewSiblingsClient(c).Propose(ctx, &pb.ProposeRequest{Command: encoded})
	return a.GetCode(), err
}
