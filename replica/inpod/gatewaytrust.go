package inpod

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// gatewayTrustEvery is how often the gateways' ConfigMap is compared with the current roots.
const gatewayTrustEvery = 30 * time.Second

// keepGatewayTrust maintains a ConfigMap with the replicas' address and the pins (hashes) of the root CAs, until ctx ends.
// The pods of east-west, ingress and egress gateways, and the daemons of nodes, need those to get their first certificate.
func (r *runner) keepGatewayTrust(ctx context.Context, agent *agent) error {
	publish := func() error { return r.publishGatewayTrust(ctx, agent) }
	for {
		_ = wait.Retry(ctx, r.Log, "publish the root pins, which new gateways need", wait.AnyError, publish) // it fails only when ctx ends
		if !wait.For(ctx, gatewayTrustEvery) {
			return nil
		}
	}
}

func (r *runner) publishGatewayTrust(ctx context.Context, agent *agent) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	trust, err := pb.NewOperatorClient(agent).GetTrust(ctx, &pb.GetTrustRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	replicas := "federator-peers." + r.Pod.Self.Namespace + ".svc"
	xdsPort := 7444 // the default of listen.xdsPort
	if p := r.Config.Listen.XDSPort; p != nil && *p != 0 {
		xdsPort = *p
	}
	return r.Pod.PublishGatewayTrust(ctx, map[string]string{
		"FEDERATOR_TRUST_DOMAIN": trust.GetTrustDomain(),
		"FEDERATOR_REGION":       trust.GetRegion(),
		"FEDERATOR_CLUSTER":      trust.GetCluster(),
		"FEDERATOR_PINS":         strings.Join(trust.GetPins(), ","),
		"FEDERATOR_AGENTS":       net.JoinHostPort(replicas, r.Ports.Peer),
		"FEDERATOR_XDS":          net.JoinHostPort(replicas, strconv.Itoa(xdsPort)),
	})
}
