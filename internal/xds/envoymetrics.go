package xds

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/durationpb"
)

// MetricsPath is the only page of an Envoy's metrics port.
const MetricsPath = "/stats/prometheus"

const (
	metricsName        = "metrics"
	metricsIdleTimeout = 5 * time.Minute
	maxSocketPath      = 107
)

// Metrics is the port at which Envoy serves its metrics. The zero value means none.
type Metrics struct {
	Listen netip.AddrPort
	// AdminSocket is the path of the admin interface, which produces the metrics, if that has no port.
	// Only Envoy's own user can connect to it.
	AdminSocket string
}

func (m Metrics) validate() error {
	if len(m.AdminSocket) > maxSocketPath {
		return fmt.Errorf("the path of Envoy's admin socket, %.200s, is longer than %d bytes; pass a shorter directory with --sds-dir", m.AdminSocket, maxSocketPath)
	}
	return nil
}

// addTo adds the listener to a bootstrap, and returns the cluster that it needs. Both are static, so that
// no replica can change what the port exposes.
func (m Metrics) addTo(bootstrap, staticResources Document, admin netip.AddrPort) *clusterv3.Cluster {
	to := &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: m.AdminSocket}}}
	switch ip := admin.Addr(); {
	case !admin.IsValid():
		bootstrap["admin"] = Document{"address": Document{"pipe": Document{"path": m.AdminSocket, "mode": 0o600}}}
	case ip == netip.IPv4Unspecified():
		to = socket("127.0.0.1", admin.Port())
	case ip == netip.IPv6Unspecified():
		to = socket("::1", admin.Port())
	default:
		to = socketAt(admin)
	}
	onlyMetrics := &routev3.RouteMatch{
		PathSpecifier: &routev3.RouteMatch_Path{Path: MetricsPath},
		Headers:       []*routev3.HeaderMatcher{{Name: ":method", HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: matcher(http.MethodGet)}}},
	}
	routes := forAnyHost(metricsName,
		&routev3.Route{Match: onlyMetrics, Action: &routev3.Route_Route{Route: toCluster(metricsName)}},
		directResponse(anyPath(), http.StatusNotFound, "this port serves only GET "+MetricsPath))
	staticResources["listeners"] = []json.RawMessage{envoyJSON(socketListener(metricsName, m.Listen, chain(&hcmv3.HttpConnectionManager{
		StatPrefix: metricsName, RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes}, HttpFilters: []*hcmv3.HttpFilter{router()},
		RequestHeadersTimeout:     durationpb.New(requestHeadersTimeout),
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{IdleTimeout: durationpb.New(metricsIdleTimeout)},
	}, nil)))}
	c := listenerCluster(metricsName, &endpointv3.Endpoint{Address: to})
	c.CircuitBreakers = nil
	return c
}
