// Package minimalenvoy writes the bootstraps of Envoys that only forward, as baselines for measurements. Apart from allowing
// TLS 1.3, they have Envoy's defaults.
package minimalenvoy

import (
	"fmt"
	"net/netip"
	"strings"
)

// Hop is a listener that leads to one address.
type Hop struct {
	From, To netip.AddrPort
	// ReadsHTTP is false for a hop that forwards bytes.
	ReadsHTTP bool
	// ServerSVID and ClientSVID are the directories of the certificates for mTLS at From and to To. Empty means plaintext.
	ServerSVID, ClientSVID string
}

const (
	listenerFormat = `{"address": %s, "filter_chains": [{%s "filters": [%s]}]}`
	clusterFormat  = `{%s "name": %[2]q,
  "load_assignment": {"cluster_name": %[2]q, "endpoints": [{"lb_endpoints": [{"endpoint": {"address": %s}}]}]}}`

	httpFormat = `{"name": "http", "typed_config": {
  "@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "all",
  "route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [{"match": {"prefix": "/"}, "route": {"cluster": %q}}]}]},
  "http_filters": [{"name": "router", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}]}}`
	tcpFormat = `{"name": "tcp", "typed_config": {
  "@type": "type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy", "stat_prefix": "all", "cluster": %q}}`

	// tlsFormat is a format for the kind of context, its other fields, and the directory of the certificate.
	tlsFormat = `"transport_socket": {"name": "tls", "typed_config": {
  "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.%sTlsContext", %s "common_tls_context": {
    "tls_params": {"tls_maximum_protocol_version": "TLSv1_3"},
    "tls_certificates": [{"certificate_chain": {"filename": "%[3]s/svid.pem"}, "private_key": {"filename": "%[3]s/key.pem"}}],
    "validation_context": {"trusted_ca": {"filename": "%[3]s/bundle.pem"}}}}},`
)

// Bootstrap returns the bootstrap of one Envoy as JSON.
func Bootstrap(hops ...Hop) string {
	var listeners, clusters []string
	for i, hop := range hops {
		cluster := fmt.Sprint("hop-", i)
		filter := fmt.Sprintf(tcpFormat, cluster)
		if hop.ReadsHTTP {
			filter = fmt.Sprintf(httpFormat, cluster)
		}
		var serverTLS, clientTLS string
		if hop.ServerSVID != "" {
			serverTLS = fmt.Sprintf(tlsFormat, "Downstream", `"require_client_certificate": true,`, hop.ServerSVID)
		}
		if hop.ClientSVID != "" {
			clientTLS = fmt.Sprintf(tlsFormat, "Upstream", "", hop.ClientSVID)
		}
		listeners = append(listeners, fmt.Sprintf(listenerFormat, socket(hop.From), serverTLS, filter))
		clusters = append(clusters, fmt.Sprintf(clusterFormat, clientTLS, cluster, socket(hop.To)))
	}
	return fmt.Sprintf(`{"static_resources": {"listeners": [%s], "clusters": [%s]}}`, strings.Join(listeners, ","), strings.Join(clusters, ","))
}

func socket(at netip.AddrPort) string {
	return fmt.Sprintf(`{"socket_address": {"address": %q, "port_value": %d}}`, at.Addr(), at.Port())
}
