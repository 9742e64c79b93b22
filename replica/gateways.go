package replica

import (
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/mesh/eastwest"
)

// tunnelTo returns the tunnel for probing a region in another network, through the east-west gateways. If there is no path, the
// tunnel is nil, and blocked reports whether the fault is known to be beyond the local gateways.
func (r *featureParts) tunnelTo(region string) (_ reachability.Tunnel, blocked bool) {
	t, blocked := r.gateways.TunnelTo(region)
	if t == nil {
		return nil, blocked // a nil pointer in the interface would not equal nil
	}
	return t, false
}

// gatewayRegistrar returns the component that records in Raft the east-west gateways that connect to this replica's xDS port.
func (r *Replica) gatewayRegistrar() *eastwest.Registrar {
	return &eastwest.Registrar{
		Region: r.info.Replica.Region, Monitor: r.gateways, Raft: r.region,
		Streams: r.xds.Gateways, Changed: r.xds.GatewaysChanged(), Log: r.log,
		Balancer: func(cluster string) (addresses []string, known bool) {
			if r.kube == nil || cluster != r.info.Replica.Cluster {
				return nil, false
			}
			return r.kube.GatewayBalancer()
		},
	}
}
