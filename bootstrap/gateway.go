package bootstrap

import (
	"encoding/json"
	"net/netip"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Gateway returns the bootstrap of an east-west gateway. secrets is the absolute path of the directory
// with the files of [Config.EnvoySecrets]. admin is on loopback, or zero for a [tunnel.AdminSocket] in that directory.
func (b *Config) Gateway(g eastwestxds.Gateway, secrets string, admin netip.AddrPort) Document {
	node := eastwestxds.Node{Gateway: g, Secrets: secrets, AdminPort: admin.Port()}
	marked := markedGateway{Node: node, CPU: ir.LongQueuesCPU}
	out := b.tunnelGateway(g.Name, Document{eastwestxds.MetadataKey: marked}, secrets, adminOf(admin, secrets, g.Address), gatewayStats())
	extension := internalListenerExtension()
	extension["typed_config"].(Document)["buffer_size_kb"] = eastwestxds.RelayBufferKiB
	out["bootstrap_extensions"] = []Document{extension}
	staticRuntime(out)["envoy.reloadable_features.enable_send_rst_on_user_space_socket"] = false // see envoyRuntime
	staticRuntime(out)["http.max_requests_per_io_cycle"] = eastwestxds.TunnelsPerEvent
	return out
}

// adminOf returns the address of a gateway's admin interface. It has no authentication, so only Envoy's user may open its socket.
func adminOf(port netip.AddrPort, secrets string, gateway netip.Addr) *corev3.Address {
	if port.IsValid() {
		return ir.SocketAt(port)
	}
	return &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: tunnel.AdminSocket(secrets, gateway), Mode: 0o600}}}
}

// tunnelGateway returns what the gateways between networks and those for egress share.
func (b *Config) tunnelGateway(id string, metadata Document, secrets string, admin *corev3.Address, stats []Document) Document {
	// Envoy closes a connection on which many streams are reset early, which would cut all its tunnels.
	runtime := Document{"overload.premature_reset_total_stream_count": 1_000_000_000}
	replicas := b.replicasCluster(secrets)
	// Envoy would otherwise start without its configuration after 15 seconds.
	source := translate.AwaitedOverADS()
	// The lanes are left out, because each of their connections passes a relay.
	const queueing = "tunnel|relay|egress"
	stats = append(stats, Document{"safe_regex": Document{"regex": acceptStatistics(queueing)}})
	toReplicas := Document{"envoy_grpc": Document{"cluster_name": ir.ReplicasCluster}, "timeout": seconds(ir.SignalsInterval)}
	toAdmin := envoy.ListenerCluster(eastwestxds.AdminCluster, &endpointv3.Endpoint{Address: admin})
	toAdmin.CircuitBreakers = nil
	bootstrap := Document{
		"node": Document{"id": id, "cluster": b.TrustDomain, "metadata": metadata},
		"dynamic_resources": Document{
			"ads_config": adsConfig(),
			"cds_config": translate.EnvoyJSON(source), "lds_config": translate.EnvoyJSON(source),
		},
		"static_resources": Document{"clusters": []json.RawMessage{translate.EnvoyJSON(replicas), translate.EnvoyJSON(toAdmin)}},
		"cluster_manager":  Document{"enable_deferred_cluster_creation": true},
		"admin":            Document{"address": translate.EnvoyJSON(admin)},
		"layered_runtime": Document{"layers": []Document{
			{"name": "federator", "static_layer": runtime},
			{"name": "admin", "admin_layer": Document{}}, // for tunnel.Drain
		}},
		"stats_config":         Document{"stats_matcher": Document{"inclusion_list": Document{"patterns": stats}}},
		"stats_flush_interval": seconds(ir.SignalsInterval),
		"stats_sinks":          []Document{sink("accepts", toReplicas, 20, []string{acceptStatistics(queueing)})},
	}
	return b.reportAccepts(bootstrap, queueing)
}

// gatewayStats selects the statistics that a gateway keeps. All lanes share one set, and so do all exports.
func gatewayStats() []Document {
	patterns := []Document{{"safe_regex": Document{
		"regex": `cluster\.` + eastwestxds.TunnelClusterPrefix + `[^.]+\.(membership_(healthy|total)|upstream_cx_(active|connect_fail|[rt]x_bytes_total)|upstream_rq_(active|total))`,
	}}}
	for _, name := range []string{
		"server.uptime", "server.memory_allocated", "control_plane.connected_state",
		"cluster_manager.cds.update_rejected", "listener_manager.lds.update_rejected", "listener_manager.total_listeners_active",
		"listener.lane.downstream_cx_active", "tcp.lane.downstream_cx_total",
		"listener.tunnel.ssl.fail_verify_error", "listener.tunnel.ssl.fail_verify_san", "http.tunnel.rbac.denied",
		"cluster.export.upstream_cx_active", "cluster.export.upstream_cx_total", "cluster.export.upstream_cx_connect_fail",
		"cluster.export.upstream_cx_none_healthy", "http.tunnel.no_cluster",
	} {
		patterns = append(patterns, Document{"exact": name})
	}
	return patterns
}

// Egress returns the bootstrap of an Envoy of an egress gateway. admin is as in [Config.Gateway].
func (b *Config) Egress(node egressxds.Node, admin netip.AddrPort) Document {
	node.CPU = b.cpu()
	stats := []Document{{"prefix": "cluster.servers.upstream_cx_"}}
	for _, name := range []string{
		"server.uptime", "server.memory_allocated", "control_plane.connected_state",
		"cluster_manager.cds.update_rejected", "listener_manager.lds.update_rejected",
		"listener.egress.downstream_cx_active", "listener.egress.ssl.fail_verify_error", "http.egress.rbac.denied",
	} {
		stats = append(stats, Document{"exact": name})
	}
	return b.tunnelGateway(b.Node, Document{egressxds.MetadataKey: node}, node.Secrets, adminOf(admin, node.Secrets, node.Address), stats)
}
