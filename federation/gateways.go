package federation

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/reachability"
	"github.com/federator/federator/internal/eastwest"
)

// tunnelTo is how the observer probes a region in another network.
func (r *Replica) tunnelTo(region string) (reachability.Tunnel, bool) {
	t, blocked := r.gateways.TunnelTo(region)
	if t == nil {
		return nil, blocked
	}
	return t, false
}

// gatewayRegistrar returns what writes the objects of the gateways whose xDS streams this replica serves.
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
