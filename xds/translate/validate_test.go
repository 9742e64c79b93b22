package translate_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/bootstrap"
	testenvoy "github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// TestEnvoyAcceptsEveryResult adds the resources to the printed bootstrap, because Envoy validates only that.
func TestEnvoyAcceptsEveryResult(t *testing.T) {
	testenvoy.Program(t)
	eachResult(t, func(t *testing.T, _ string, r result) {
		if r.kind == proxyless || r.kind == ingressGateway { // whose tables and filters cannot be inlined; see test/ingress
			return
		}
		static := r.printed["static_resources"].(bootstrap.Document)
		listeners, _ := static["listeners"].([]json.RawMessage)
		for _, l := range r.listeners {
			r.inlineRoutes(t, l)
			listeners = append(listeners, asJSON(t, l))
		}
		clusters := static["clusters"].([]json.RawMessage)
		for _, c := range r.clusters {
			r.inlineEndpoints(c)
			clusters = append(clusters, asJSON(t, c))
		}
		static["listeners"], static["clusters"] = listeners, clusters

		dir := r.bootstrap.SVID
		for name, text := range r.bootstrap.EnvoySecrets() {
			must.OK(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
		}
		text, err := json.Marshal(r.printed)
		must.OK(t, err)
		// Envoy 1.40 crashes after a successful validation if access logs share their statistics. It does not when it serves.
		text = regexp.MustCompile(`,"sharing_name":"[-a-z]+"`).ReplaceAll(text, nil)
		config := filepath.Join(dir, "envoy.json")
		must.OK(t, os.WriteFile(config, bytes.ReplaceAll(text, []byte(xdsenvoy.DefaultSVID), []byte(dir)), 0o600))
		if err := testenvoy.Validate(t, config); err != nil {
			t.Error(err)
		}
	})
}

func (r result) inlineRoutes(t *testing.T, l *listenerv3.Listener) {
	for _, chain := range append(l.GetFilterChains(), l.GetDefaultFilterChain()) {
		for _, filter := range chain.GetFilters() {
			manager := &hcmv3.HttpConnectionManager{}
			if filter.GetTypedConfig().UnmarshalTo(manager) != nil || manager.GetRds() == nil {
				continue
			}
			i := slices.IndexFunc(r.routes, func(c *routev3.RouteConfiguration) bool { return c.GetName() == manager.GetRds().GetRouteConfigName() })
			r.routes[i].ValidateClusters = wrapperspb.Bool(false) // the default of RDS
			manager.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: r.routes[i]}
			must.OK(t, filter.GetTypedConfig().MarshalFrom(manager))
		}
	}
}

func (r result) inlineEndpoints(c *clusterv3.Cluster) {
	i := slices.IndexFunc(r.endpoints, func(e *endpointv3.ClusterLoadAssignment) bool { return e.GetClusterName() == endpointsName(c) })
	if c.GetType() == clusterv3.Cluster_EDS {
		c.ClusterDiscoveryType = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}
		c.EdsClusterConfig, c.LoadAssignment = nil, r.endpoints[i]
	}
}
