package bootstrap

import (
	"encoding/json"
	"net/netip"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// maxIngressConnections limits the connections of clients to one Envoy.
const maxIngressConnections = 50_000

// Ingress returns the bootstrap of an Envoy of a Gateway. adminSocket is the path of a Unix socket. If there are networks
// in metricsFrom, only their clients get the metrics, which name the backends.
func (b *Config) Ingress(node ingress.Node, adminSocket string, metricsFrom ...netip.Prefix) Document {
	replicas := b.replicasCluster(node.Secrets)
	// The cluster also carries a call for each request with a regional rate limit.
	replicas.CircuitBreakers = translate.NoBreakers()
	replicas.OutlierDetection = &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors: true,
		ConsecutiveLocalOriginFailure:  wrapperspb.UInt32(3),
		MaxEjectionPercent:             wrapperspb.UInt32(100),
		Interval:                       durationpb.New(time.Second),
		BaseEjectionTime:               durationpb.New(5 * time.Second),
		MaxEjectionTime:                durationpb.New(30 * time.Second),
	}
	replicas.HealthChecks = []*corev3.HealthCheck{replicaCheck()}
	// Envoy ignores the checks only if all replicas fail them.
	replicas.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{Value: 1}}
	source := translate.EnvoyJSON(translate.AwaitedOverADS())
	toReplicas := []Document{{"envoy_grpc": Document{"cluster_name": replicas.GetName()}}}
	bootstrap := b.withSignals(Document{
		"node": Document{"id": b.Node, "cluster": b.TrustDomain, "locality": b.Locality, "metadata": Document{
			ingress.MetadataKey: markedIngress{Node: node, CPU: ir.LongQueuesCPU},
		}},
		"dynamic_resources": Document{
			"ads_config": adsConfig(),
			"cds_config": source,
			"lds_config": source,
		},
		"static_resources": Document{
			"clusters":  []json.RawMessage{translate.EnvoyJSON(replicas), translate.EnvoyJSON(adminCluster(adminSocket))},
			"listeners": []json.RawMessage{translate.EnvoyJSON(ingressStatusListener(node, metricsFrom))},
		},
		"cluster_manager": Document{
			"load_stats_config":                Document{"api_type": "GRPC", "grpc_services": toReplicas},
			"enable_deferred_cluster_creation": true,
		},
		"admin": Document{"address": Document{"pipe": Document{"path": adminSocket, "mode": 0o600}}, "ignore_global_conn_limit": true},
		"overload_manager": Document{"resource_monitors": []Document{{
			"name": "envoy.resource_monitors.global_downstream_max_connections",
			"typed_config": Document{
				"@type":                             "type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig",
				"max_active_downstream_connections": maxIngressConnections,
			},
		}}},
		"bootstrap_extensions":  []Document{internalListenerExtension()},
		"layered_runtime":       envoyRuntime(),
		"deferred_stat_options": Document{"enable_deferred_creation_stats": true},
	}, `http\..*`+ir.ProcessorInfix+`.*`+ir.FailedOpenSuffix)
	inlineHeaders(bootstrap, "REQUEST_HEADER", ingressxds.InternalHeaders()...)
	return b.reportAccepts(bootstrap, `port-[0-9]+`)
}

// replicaCheck finds a replica that is frozen or cut off within a second. Without it, Envoy learns of that only from
// the requests that fail, and keeps trying the replica with more of them.
//
// The request is not gRPC, so the port refuses it at once. Any answer counts.
func replicaCheck() *corev3.HealthCheck {
	half := durationpb.New(500 * time.Millisecond)
	return &corev3.HealthCheck{
		Timeout:            half,
		Interval:           half,
		NoTrafficInterval:  half,
		UnhealthyThreshold: wrapperspb.UInt32(1),
		HealthyThreshold:   wrapperspb.UInt32(1),
		TlsOptions:         &corev3.HealthCheck_TlsOptions{AlpnProtocols: []string{"h2"}},
		HealthChecker: &corev3.HealthCheck_HttpHealthCheck_{HttpHealthCheck: &corev3.HealthCheck_HttpHealthCheck{
			Path:             "/",
			CodecClientType:  typev3.CodecClientType_HTTP2,
			ExpectedStatuses: []*typev3.Int64Range{{Start: 200, End: 500}},
		}},
	}
}

// ingressStatusListener answers 503 for readiness until a replica has sent [ir.ReadyCluster].
func ingressStatusListener(node ingress.Node, metricsFrom []netip.Prefix) *listenerv3.Listener {
	routes := statusRoutes(ingress.ReadyPath, ir.ReadyCluster)
	routes.ValidateClusters = wrapperspb.Bool(false)
	chains := envoy.StatusChains(envoy.StatusManager(statusName, routes, statusFilters()...), ingress.ReadyPath, metricsFrom)
	l := envoy.SocketListener(statusName, netip.AddrPortFrom(node.Address, node.StatusPort), chains)
	l.IgnoreGlobalConnLimit = true
	l.BypassOverloadManager = true
	return l
}
