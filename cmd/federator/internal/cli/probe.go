package cli

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/api/settingspb"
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
		return err
	})
	return found, err
}

// NameServers returns where the resolvers of the replica's region should forward the zone.
func (a *App) NameServers(ctx context.Context) (servers *settingspb.NameServers, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	err = a.Dial(ctx, func(conn grpc.ClientConnInterface) (err error) {
		servers, err = settingspb.NewSettingsClient(conn).Forwarding(ctx, &settingspb.ForwardingRequest{})
		return err
	})
	return servers, err
}
