package federation

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/reachability"
	"github.com/federator/federator/internal/eastwest"
)

// tunnelTo returns the tunnel for probing a region in another network, or nil if there is no path. The second result then reports
// whether the fault is known to be beyond the local gateways.
func (r *Replica) tunnelTo(region string) (reachability.Tunnel, bool) {
	t, blocked := r.gateways.TunnelTo(region)
	if t == nil {
		return nil, blocked // t would become a non-nil interface
	}
	return t, false
}

// gatewayRegistrar returns the component that records in Raft the east-west gateways that connect to this replica's xDS port.
func (r *Replica) gatewayRegistrar() *eastwest.Registrar {
	return &eastwest.Registrar{
		Region: r.info.Replica.Region, Monitor: r.gateways, Raft: r.region, Streams: r.xds.Gateways, Changed: r.xds.GatewaysChanged(), Log: r.log,
		Supported: func() error { return r.members.RequireProtocol(catalog.NetworkProtocol) },
		Balancer: func(cluster string) ([]string, bool) {
			if r.kube == nil || cluster != r.info.Replica.Cluster {
				return nil, false
			}
			return r.kube.GatewayBalancer()
		},
	}
}
