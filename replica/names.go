package replica

import (
	"cmp"
	"net/netip"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/replica/xdsserver"
)

// names holds the DNS names and the port by which xDS clients and the Kubernetes API server reach the replicas.
type names struct {
	// namespace is the Kubernetes namespace in which federator runs. It is also part of the SPIFFE ID of east-west gateways.
	namespace string
	// xdsPort and xds are the port and the shared DNS name of the xDS servers. Both are zero if this replica does not serve xDS.
	xdsPort int
	xds     string
	// xdsAddress replaces the host of the peer address for xDS clients, if it is configured.
	xdsAddress netip.Addr
	// webhook is the DNS name of the webhook that injects sidecars, or empty if injection is off.
	webhook string
}

func namesOf(cfg Config, self catalog.Replica, pod *Pod) names {
	address, _ := netip.ParseAddr(cfg.Advertise.XDS) // the zero Addr if it is not set
	n := names{
		namespace:  cmp.Or(cfg.Kubernetes.Namespace, kubecluster.DefaultNamespace),
		xdsPort:    xdsserver.Number(cfg.Listen.XDSPort, cmp.Or(cfg.Listen.Peer, self.PeerAddress)),
		xds:        "xds." + cfg.Zone,
		xdsAddress: address.Unmap(),
	}
	if pod != nil {
		n.namespace = pod.Namespace
		n.xds = "federator-peers." + pod.Namespace + ".svc" // the headless Service, which has this name in every cluster
	}
	if n.xdsPort == 0 {
		n.xds = ""
	}
	if cfg.Kubernetes.Sidecars.Enabled {
		n.webhook = inject.ServerName(n.namespace)
	}
	return n
}
