package cli

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/internal/api/connprobepb"
)

// ProbeConnections lets a replica of each region try the ports of one service, or of all if service is empty.
func (a *App) ProbeConnections(ctx context.Context, service string, timeout time.Duration) (found connprobe.Findings, err error) {
	const maxReport = 64 << 20 // that of 120 regions is larger than gRPC's default
	dialCtx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	err = a.Dial(dialCtx, func(conn grpc.ClientConnInterface) (err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		request := &connprobepb.ProbeRequest{Service: service}
		found.Report, err = connprobepb.NewConnectionsClient(conn).Probe(ctx, request, grpc.MaxCallRecvMsgSize(maxReport))
		if status.Code(err) == codes.Unimplemented {
			return errors.New("the agent runs a release that cannot try connections; upgrade it, or connect to another replica")
		}
		return err
	})
	return found, err
}
