package bootstrap

import (
	"net/netip"

	"github.com/federator/federator/internal/egressgateway/egressxds"
)

// Egress returns the bootstrap of an Envoy of an egress gateway. admin must be on loopback.
func (b *Config) Egress(node egressxds.Node, admin netip.AddrPort) Document {
	stats := []Document{{"prefix": "cluster.servers.upstream_cx_"}}
	for _, name := range []string{
		"server.uptime", "server.memory_allocated", "control_plane.connected_state",
		"cluster_manager.cds.update_rejected", "listener_manager.lds.update_rejected",
		"listener.egress.downstream_cx_active", "listener.egress.ssl.fail_verify_error", "http.egress.rbac.denied",
	} {
		stats = append(stats, Document{"exact": name})
	}
	return b.tunnelGateway(b.Node, Document{egressxds.MetadataKey: node}, node.Secrets, admin, stats)
}
