package bootstrap

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"path"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Envoy is the bootstrap of an Envoy; admin is zero for no admin port.
func (b *Config) Envoy(p envoy.Proxy, admin netip.AddrPort) Document {
	replicas := b.replicasCluster(p.Secrets)
	clusters := []json.RawMessage{translate.EnvoyJSON(replicas)}
	for _, at := range envoy.InOrder(p.Serve) {
		for _, c := range (envoy.ServedPort{At: at}).Clusters(p.Serve[at]) {
			clusters = append(clusters, translate.EnvoyJSON(c))
		}
	}
	toReplicas := []Document{{"envoy_grpc": Document{"cluster_name": replicas.GetName()}}}
	var layers []string
	if p.Listen.IsValid() {
		layers = append(layers, ir.WeightsLayer)
	}
	out := Document{
		"node": Document{"id": b.Node, "cluster": b.TrustDomain, "locality": b.Locality, "metadata": Document{ir.MetadataKey: p}},
		"dynamic_resources": Document{
			"ads_config": adsConfig(),
			"cds_config": translate.EnvoyJSON(translate.OverADS()), "lds_config": translate.EnvoyJSON(translate.OverADS()),
		},
		"cluster_manager": Document{"load_stats_config": Document{"api_type": "GRPC", "grpc_services": toReplicas}},
		"layered_runtime": envoyRuntime(layers...),
	}
	static := Document{}
	if p.Metrics.Listen.IsValid() {
		clusters = append(clusters, translate.EnvoyJSON(addMetrics(p.Metrics, out, static, admin)))
	}
	static["clusters"], out["static_resources"] = clusters, static
	if needsInternalListeners(p) {
		out["bootstrap_extensions"] = []Document{internalListenerExtension()}
	}
	if admin.IsValid() {
		out["admin"] = Document{"address": translate.EnvoyJSON(ir.SocketAt(admin))}
	}
	return b.withSignals(out)
}

// adsConfig describes the xDS stream. By default Envoy pauses for up to 30 s between its attempts, and would miss
// a failover for that long after an outage of the replicas.
func adsConfig() Document {
	retries := Document{"retry_back_off": Document{"base_interval": "0.25s", "max_interval": "3s"}}
	return Document{
		"api_type":                       "DELTA_GRPC",
		"set_node_on_first_message_only": true,
		"grpc_services":                  []Document{{"envoy_grpc": Document{"cluster_name": ir.ReplicasCluster, "retry_policy": retries}}},
	}
}

// replicasCluster returns the cluster for the xDS connection. It uses HTTP/2 pings, so that Envoy
// detects a replica whose machine has vanished. That must take less than the 15 seconds for which
// a sidecar's first call to an address waits.
func (b *Config) replicasCluster(secrets string) *clusterv3.Cluster {
	c := translate.StaticCluster(ir.ReplicasCluster, b.Addresses()...)
	c.TransportSocket = envoy.WatchingSVID(envoy.ClientTLS(secrets, []string{"spiffe://" + b.TrustDomain + "/federator/*"}), b.SVID)
	options := &corev3.Http2ProtocolOptions{ConnectionKeepalive: &corev3.KeepaliveSettings{
		Interval: durationpb.New(7 * time.Second),
		Timeout:  durationpb.New(5 * time.Second),
	}}
	http2 := &httpv3.HttpProtocolOptions{UpstreamProtocolOptions: envoy.OnlyHTTP2(options)}
	c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(http2)
	return c
}

// EnvoySecrets returns, by file name, the SDS resources that lead Envoy to the SVID's files.
// They belong into [envoy.Proxy.Secrets], and hold paths only.
func (b *Config) EnvoySecrets() map[string][]byte {
	file := func(name string) *corev3.DataSource { return translate.InFile(path.Join(b.SVID, name)) }
	folder := &corev3.WatchedDirectory{Path: b.SVID}
	out := map[string][]byte{}
	for _, s := range []*tlsv3.Secret{
		{Name: envoy.SVIDSecret, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{CertificateChain: file(svid.CertificateFile), PrivateKey: file(svid.KeyFile), WatchedDirectory: folder}}},
		{Name: envoy.BundleSecret, Type: &tlsv3.Secret_ValidationContext{ValidationContext: &tlsv3.CertificateValidationContext{TrustedCa: file(svid.BundleFile), WatchedDirectory: folder}}},
	} {
		out[envoy.SecretFile(s.GetName())] = append(translate.EnvoyJSON(&discoveryv3.DiscoveryResponse{Resources: []*anypb.Any{translate.Pack(s)}}), '\n')
	}
	return out
}

// addMetrics adds the listener to a bootstrap, and returns the cluster that it needs. Both are static, so that
// no replica can change what the port exposes.
func addMetrics(m envoy.Metrics, bootstrap, staticResources Document, admin netip.AddrPort) *clusterv3.Cluster {
	to := &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: m.AdminSocket}}}
	switch ip := admin.Addr(); {
	case !admin.IsValid():
		bootstrap["admin"] = Document{"address": Document{"pipe": Document{"path": m.AdminSocket, "mode": 0o600}}}
	case ip == netip.IPv4Unspecified():
		to = ir.Socket("127.0.0.1", admin.Port())
	case ip == netip.IPv6Unspecified():
		to = ir.Socket("::1", admin.Port())
	default:
		to = ir.SocketAt(admin)
	}
	routes := translate.ForAnyHost(envoy.MetricsName,
		hidingSignals(forwardGet(envoy.MetricsPath, envoy.MetricsName)),
		envoy.DirectResponse(translate.AnyPath(), http.StatusNotFound, "this port serves only GET "+envoy.MetricsPath))
	chain := translate.Chain(envoy.StatusManager(envoy.MetricsName, routes, statusFilters()...), nil)
	staticResources["listeners"] = []json.RawMessage{translate.EnvoyJSON(envoy.SocketListener(envoy.MetricsName, m.Listen, chain))}
	c := envoy.ListenerCluster(envoy.MetricsName, &endpointv3.Endpoint{Address: to})
	c.CircuitBreakers = nil
	return c
}

func needsInternalListeners(p envoy.Proxy) bool { return len(p.Serve) > 0 || p.Listen.IsValid() }

// internalListenerExtension enables internal listeners. Only a bootstrap can do that.
func internalListenerExtension() Document {
	return Document{"name": "envoy.bootstrap.internal_listener", "typed_config": Document{
		"@type": "type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener", "buffer_size_kb": envoy.InternalBufferKiB,
	}}
}

// inlineHeaders gives a fixed place to headers that Envoy looks for in every request or response. To find any other, Envoy
// first builds an index of all headers of the message, so one missing name undoes the saving.
//
// Envoy joins the values of a repeated inline header with commas.
func inlineHeaders(bootstrap Document, kind string, names ...string) {
	headers, _ := bootstrap["inline_headers"].([]Document)
	for _, name := range names {
		headers = append(headers, Document{"inline_header_name": name, "inline_header_type": kind})
	}
	bootstrap["inline_headers"] = headers
}

// envoyRuntime makes a draining filter chain close each connection at its next read or write.
// By default the probability of that rises slowly over the drain time, which is ten minutes
// for an Envoy that was started without [envoyprocess.Flags].
//
// It also makes the end of a connection from an internal listener an ordinary one. Envoy 1.40 takes
// it for a reset, and drops the data that it has not passed on yet.
//
// The layer that turns taps on comes from the replicas, as do those in more. Envoy waits for them at its start, but only
// briefly.
//
// Envoy removes runtime guards after some releases, which is why check reports a newer Envoy as envoy-untested.
func envoyRuntime(more ...string) Document {
	source := translate.OverADS()
	source.InitialFetchTimeout = durationpb.New(time.Second)
	layers := []Document{
		{"name": "federator", "static_layer": Document{
			"envoy.reloadable_features.filter_chain_drain_uses_configured_strategy": false,
			"envoy.reloadable_features.enable_send_rst_on_user_space_socket":        false,
		}},
	}
	for _, name := range append([]string{ir.TapLayer}, more...) {
		layers = append(layers, Document{"name": name, "rtds_layer": Document{"name": name, "rtds_config": translate.EnvoyJSON(source)}})
	}
	admin := Document{"name": "admin", "admin_layer": Document{}} // present by default only without other layers
	return Document{"layers": append(layers, admin)}
}
