package federation

import (
	"cmp"
	"context"
	"net"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/gateways"
	"github.com/federator/federator/federation/internal/kubecluster"
	"github.com/federator/federator/federation/internal/lanes"
	"github.com/federator/federator/federation/internal/reachability"
	"github.com/federator/federator/internal/tunnel"
)

// forgetGatewaysEvery is how often the authority region looks for the gateways of removed regions.
const forgetGatewaysEvery = 10 * time.Second

// openGateways builds the monitor that probes east-west gateways.
func (r *Replica) openGateways() error {
	dialer := tunnel.Dialer{TLS: r.tls(), Guard: r.guard, Dial: r.addrs.MarkOffline(new(net.Dialer).DialContext)}
	connect := func(address, spiffeID string) gateways.Client { return dialer.NewClient(address, spiffeID) }
	r.gateways = gateways.NewMonitor(r.catalog, connect, r.log)
	return r.metrics.Register(r.gateways.Collector())
}

// tunnelTo is how the observer probes a region in another network.
func (r *Replica) tunnelTo(region string) (reachability.Tunnel, bool) {
	t, blocked := r.gateways.TunnelTo(region)
	if t == nil {
		return nil, blocked
	}
	return t, false
}

// registerGateways writes the objects of the gateways whose xDS streams this replica serves.
func (r *Replica) registerGateways(ctx context.Context) error {
	registrar := gateways.Registrar{
		Region: r.info.Replica.Region, Monitor: r.gateways, Raft: r.region, Streams: r.xds.Gateways, Changed: r.xds.GatewaysChanged(), Log: r.log,
		Supported: func() error { return r.members.RequireProtocol(catalog.NetworkProtocol) },
		Balancer: func(cluster string) ([]string, bool) {
			if r.kube == nil || cluster != r.info.Replica.Cluster {
				return nil, false
			}
			return r.kube.GatewayBalancer()
		},
	}
	return registrar.Run(ctx)
}

// gatewayNamespace returns the namespace in the SPIFFE ID of this replica's gateways.
func (r *Replica) gatewayNamespace() string {
	if r.pod != nil {
		return r.pod.Namespace
	}
	return cmp.Or(r.cfg.Kubernetes.Namespace, kubecluster.DefaultNamespace)
}

// startGatewayTasks starts the leader's tasks for gateways and lanes.
func (r *Replica) startGatewayTasks(ctx context.Context, duties *sync.WaitGroup, inputs func() objectInputs) {
	leader := &gateways.Leader{Monitor: r.gateways, Raft: r.region, Regions: r.members.Regions, Log: r.log}
	allotter := &lanes.Runner{Region: r.info.Replica.Region, Catalog: r.catalog, Raft: r.region, Log: r.log}
	duties.Go(func() { leader.Run(ctx) })
	duties.Go(func() { allotter.Lead(ctx) })
	duties.Go(func() {
		r.every(ctx, forgetGatewaysEvery, "delete the gateways of removed regions", onChange(inputs, withoutDeadline(leader.ForgetRemoved)))
	})
}
