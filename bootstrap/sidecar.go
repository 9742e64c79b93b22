package bootstrap

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// statusName names the listener of [sidecar.StatusPort], and the cluster that leads to Envoy's admin socket.
const statusName = ir.StatusCluster

// Sidecar returns the bootstrap of a transparent sidecar. adminSocket is the path of a Unix socket that the
// program cannot reach. Envoy needs [envoyprocess.Flags], and should be given --concurrency.
func (b *Config) Sidecar(node sidecar.Node, adminSocket string) Document {
	return b.sidecar(node, adminSocket, b.replicasCluster(node.Secrets), statusListener(node.Addresses))
}

// relayTimeout limits a connection to the replicas through a machine's relay, which may have to try several.
const relayTimeout = 15 * time.Second

// MachineSidecar returns the bootstrap of the sidecar of a program on a machine. Envoy reaches the replicas through
// the Unix socket of a relay, because a bootstrap cannot follow their addresses. TLS still ends at a replica. It serves
// its readiness and metrics at status, unless that is zero.
func (b *Config) MachineSidecar(node sidecar.Node, adminSocket, relaySocket string, status netip.AddrPort) Document {
	replicas := b.replicasCluster(node.Secrets)
	replicas.ConnectTimeout = durationpb.New(relayTimeout)
	replicas.LoadAssignment = socketCluster(replicas.GetName(), relaySocket).GetLoadAssignment()
	if !status.IsValid() {
		return b.sidecar(node, adminSocket, replicas)
	}
	listener := envoy.SocketListener(statusName, status, statusChain(statusRoutes(sidecar.ReadyPath, statusName)))
	return b.sidecar(node, adminSocket, replicas, listener)
}

func (b *Config) sidecar(node sidecar.Node, adminSocket string, replicas *clusterv3.Cluster, static ...*listenerv3.Listener) Document {
	listeners := []json.RawMessage{}
	for _, l := range static {
		l.BypassOverloadManager = true // a sidecar that refuses new work must stay ready for what is open
		listeners = append(listeners, translate.EnvoyJSON(l))
	}
	admin := adminCluster(adminSocket)
	// Envoy would otherwise be ready without its configuration after 15 seconds.
	source := translate.OverADS()
	source.InitialFetchTimeout = durationpb.New(0)
	toReplicas := []Document{{"envoy_grpc": Document{"cluster_name": replicas.GetName()}}}
	bootstrap := b.withSignals(Document{
		"node": Document{"id": b.Node, "cluster": b.TrustDomain, "locality": b.Locality, "metadata": Document{
			sidecar.MetadataKey: markedSidecar{Node: node, CPU: ir.LongQueuesCPU},
		}},
		"dynamic_resources": Document{
			"ads_config": adsConfig(),
			"cds_config": translate.EnvoyJSON(source),
			"lds_config": translate.EnvoyJSON(source),
		},
		"static_resources": Document{
			"clusters":  []json.RawMessage{translate.EnvoyJSON(replicas), translate.EnvoyJSON(admin)},
			"listeners": listeners,
		},
		"cluster_manager": Document{
			"load_stats_config":                Document{"api_type": "GRPC", "grpc_services": toReplicas},
			"enable_deferred_cluster_creation": true,
		},
		"admin":                Document{"address": Document{"pipe": Document{"path": adminSocket, "mode": 0o600}}},
		"bootstrap_extensions": []Document{internalListenerExtension()},
		"layered_runtime":      envoyRuntime(),
	})
	return b.reportAccepts(bootstrap, capturingListeners(node))
}

// capturingListeners matches the statistics of the listeners for captured connections, which Envoy names ADDRESS_PORT.
func capturingListeners(node sidecar.Node) string {
	const pattern = `.*_(%d|%d)`
	if m := node.Machine; m != nil {
		return fmt.Sprintf(pattern, m.OutboundPort, m.InboundPort)
	}
	return fmt.Sprintf(pattern, sidecar.OutboundPort, sidecar.InboundPort)
}

func adminCluster(socket string) *clusterv3.Cluster { return socketCluster(statusName, socket) }

func socketCluster(name, socket string) *clusterv3.Cluster {
	c := envoy.ListenerCluster(name, &endpointv3.Endpoint{
		Address: &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: socket}}},
	})
	c.CircuitBreakers = nil
	return c
}

// statusListener is static, so that no replica can change what the port exposes. Envoy opens it when it has its
// first listeners and clusters.
func statusListener(addresses []netip.Addr) *listenerv3.Listener {
	return envoy.WildcardListener(statusName, addresses, sidecar.StatusPort, statusChain(statusRoutes(sidecar.ReadyPath, statusName)))
}

// statusRoutes pass the requests for readiness to a cluster, and those for metrics to the admin socket.
func statusRoutes(readyPath, readyCluster string) *routev3.RouteConfiguration {
	others := envoy.DirectResponse(translate.AnyPath(), http.StatusNotFound,
		"this port serves only GET "+readyPath+" and GET "+envoy.MetricsPath)
	metrics := hidingSignals(forwardGet(envoy.MetricsPath, statusName))
	return translate.ForAnyHost(statusName, forwardGet(readyPath, readyCluster), metrics, others)
}

func forwardGet(path, cluster string) *routev3.Route {
	return &routev3.Route{Match: envoy.GetRequests(path), Action: &routev3.Route_Route{Route: translate.ToCluster(cluster)}}
}

func statusChain(routes *routev3.RouteConfiguration) []*listenerv3.FilterChain {
	return translate.Chain(envoy.StatusManager(statusName, routes, statusFilters()...), nil)
}

// NoteOutOfMemory makes the next Envoy with a bootstrap tell the replicas that its predecessor was killed.
func NoteOutOfMemory(bootstrap Document, at time.Time) {
	bootstrap["node"].(Document)["metadata"].(Document)[ir.OutOfMemoryKey] = at.UTC().Format(time.RFC3339)
}
