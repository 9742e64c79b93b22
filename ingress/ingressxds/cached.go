package ingressxds

import (
	_ "embed"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Envoy's cache takes only the cluster from a route, and stores responses with cookies. So a rule with the cache has
// its own copy of each cluster, with a script.

// cachedSuffix follows the protocol in the name of such a copy.
const cachedSuffix = "-cached"

//go:embed cached.lua
var cachedScript string

// withUsableCache returns the rule, or a copy without the cache if that cannot serve it. A hop needs a header from the route.
func (b *build) withUsableCache(rule *ingress.Rule) *ingress.Rule {
	needsHop := func(written traffic.Backend) bool {
		key := ingress.BackendPort{Service: written.Service, Import: written.Import, Port: written.Port}
		return written.Problem == "" && b.backend(key).needsHop()
	}
	if !rule.Caches() || !slices.ContainsFunc(rule.Backends, needsHop) {
		return rule
	}
	without, policies := *rule, *rule.Edge
	policies.Cache = false
	without.Edge = &policies
	return &without
}

func addCachedScript(c *clusterv3.Cluster) {
	script := &luav3.Lua{DefaultSourceCode: translate.InlineText(cachedScript)}
	for _, packed := range c.GetTypedExtensionProtocolOptions() {
		var options httpv3.HttpProtocolOptions
		if packed.UnmarshalTo(&options) == nil {
			options.HttpFilters = []*hcmv3.HttpFilter{
				translate.HTTPFilter("cached", script),
				translate.HTTPFilter("envoy.filters.http.upstream_codec", &codecv3.UpstreamCodec{}),
			}
			c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(&options)
		}
	}
}
