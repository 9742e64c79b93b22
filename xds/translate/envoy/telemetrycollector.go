package envoy

import (
	"maps"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

func collectorCluster(c traffic.Collector) string {
	if c.Service != "" {
		return c.Service + ir.CollectorSuffix
	}
	return "collector/" + c.Address
}

// telemetryClusters returns the clusters that lead to the internal listeners and to the collectors.
func (a *instance) telemetryClusters() (out []*translate.Resource) {
	collectors := map[string]traffic.Collector{}
	add := func(t *traffic.Tracing) {
		if t != nil {
			collectors[collectorCluster(t.Collector)] = t.Collector
		}
	}
	for _, s := range a.view.ObservedAmong(a.proxy.routed()) {
		if a.proxy.observes(s) {
			out = append(out, observedCluster(&s.Config))
			add(s.Telemetry.Tracing)
		}
	}
	for at := range a.proxy.Serve {
		if t := a.serverTelemetry(at); t != nil {
			add(t.Tracing)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(collectors)) {
		if r := a.collector(name, collectors[name]); r != nil {
			out = append(out, r)
		}
	}
	return out
}

func (a *instance) collector(name string, to traffic.Collector) *translate.Resource {
	if to.Address != "" {
		return collectorAt(name, to.Address)
	}
	s, p := a.view.TCPTarget(to.Service, a.zone)
	if s == nil { // Envoy then drops the spans
		return nil
	}
	return asCollector(s, envoyCluster(&s.Config, name, s.Clusters[s.Cluster(p)], a.proxy.Secrets))
}

func collectorAt(name, address string) *translate.Resource {
	c := translate.StaticCluster(name, address)
	c.WaitForWarmOnInit = wrapperspb.Bool(false) // a slow DNS server must not delay other clusters
	return translate.Encode(name, speakingHTTP2(c))
}

func asCollector(s *ir.Service, c *clusterv3.Cluster) *translate.Resource {
	c.LrsServer, c.LrsReportEndpointMetrics = nil, nil
	return translate.EncodeCluster(&s.Config, speakingHTTP2(c))
}

func speakingHTTP2(c *clusterv3.Cluster) *clusterv3.Cluster {
	options := &corev3.Http2ProtocolOptions{ConnectionKeepalive: upstreamHTTP().GetUseDownstreamProtocolConfig().GetHttp2ProtocolOptions().GetConnectionKeepalive()}
	c.TypedExtensionProtocolOptions = HTTPProtocolOptions(&httpv3.HttpProtocolOptions{UpstreamProtocolOptions: OnlyHTTP2(options)})
	return c
}
