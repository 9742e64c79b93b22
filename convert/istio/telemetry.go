package istio

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// recording is what Istio records for some pods. A narrower Telemetry changes only the fields that it sets.
type recording struct {
	log       *traffic.AccessLog
	collector *traffic.Collector
	sampling  *float64
	noSpans   bool
}

func (r recording) settings() traffic.TelemetrySettings {
	settings := traffic.TelemetrySettings{AccessLog: r.log}
	if r.collector != nil && !r.noSpans {
		settings.Tracing = &traffic.Tracing{Collector: *r.collector, SamplingPercentage: r.sampling}
	}
	return settings
}

func (c *conversion) convertTelemetry() {
	scopes := lists.Map(c.objectsOf("Telemetry"), func(s *source) scope { return c.readScope(s, false) })
	mesh, from := c.meshRecording()
	wide := map[string]*source{} // the key of the mesh's is empty
	namespaces := map[string]recording{}
	isFirst := func(sc scope, key string) bool {
		if wide[key] != nil {
			c.report(sc.source.root, "left out, because Istio uses only the oldest Telemetry without a selector, here %s", wide[key])
			return false
		}
		wide[key] = sc.source
		return true
	}
	for _, sc := range scopes {
		if sc.everywhere && isFirst(sc, "") {
			mesh = c.applyTelemetry(mesh, sc.source)
			from = sc.source
		}
	}
	if settings := mesh.settings(); settings != (traffic.TelemetrySettings{}) {
		c.write(from, "FederationPolicy", c.newName("FederationPolicy", "", "istio-telemetry"), defaults.Federation{Telemetry: &settings})
	}
	for _, sc := range scopes {
		if name := sc.source.name; sc.isWide() && !sc.everywhere && isFirst(sc, name.Namespace) {
			namespaces[name.Namespace] = c.applyTelemetry(mesh, sc.source)
			c.writeTelemetry(sc.source, name.Namespace, nil, namespaces[name.Namespace].settings())
		}
	}
	inherited := func(namespace string) recording {
		if r, hasOwn := namespaces[namespace]; hasOwn {
			return r
		}
		return mesh
	}
	scopes = slices.DeleteFunc(scopes, scope.isWide)
	for _, sc := range scopes {
		c.convertSelectedTelemetry(sc, c.applyTelemetry(inherited(sc.source.name.Namespace), sc.source))
	}
	for _, g := range c.ingresses {
		r := inherited(g.name.Namespace)
		origin := cmp.Or(wide[g.name.Namespace], from)
		if i := slices.IndexFunc(scopes, func(sc scope) bool { return sc.governsGateway(g) }); i >= 0 {
			origin = scopes[i].source
			r = c.applyTelemetry(r, origin)
		}
		if r.log != nil && (g.servers != nil || g.isAPIGateway) {
			c.writeTelemetry(origin, g.name.Namespace, []traffic.ServiceRef{{Kind: "Gateway", Name: g.name.Name}},
				traffic.TelemetrySettings{AccessLog: r.log})
		}
	}
}

func (c *conversion) convertSelectedTelemetry(sc scope, r recording) {
	var targets []traffic.ServiceRef
	for _, s := range c.governed(sc) {
		targets = append(targets, traffic.ServiceRef{Kind: "Service", Name: s.name.Name})
	}
	isConverted := func(g *gatewayPods) bool { return g.source != nil && !g.isEgress && sc.governsGateway(g) }
	switch atGateway := slices.ContainsFunc(c.ingresses, isConverted); {
	case targets == nil && !atGateway:
		c.warn(sc.source.root, "left out, because it selects neither all pods of a Service of the input, nor a converted gateway")
	case atGateway && sc.source.spec().get("tracing") != nil:
		c.warn(sc.source.spec().get("tracing"), "left out for the gateway, "+
			"which traces the requests to each backend whose own policy has tracing")
	}
	for some := range slices.Chunk(targets, maxTargets) {
		c.writeTelemetry(sc.source, sc.source.name.Namespace, some, r.settings())
	}
}

func (c *conversion) writeTelemetry(from *source, namespace string, targets []traffic.ServiceRef, settings traffic.TelemetrySettings) {
	name := c.newName("TelemetryPolicy", namespace, from.name.Name)
	c.write(from, "TelemetryPolicy", name, traffic.Telemetry{TargetRefs: targets, TelemetrySettings: settings})
}

// meshRecording returns what the mesh configuration records without any Telemetry.
func (c *conversion) meshRecording() (r recording, from *source) {
	if c.mesh.nodes == nil {
		return r, nil
	}
	if c.mesh.get("accessLogFile").text() != "" || c.mesh.get("defaultProviders", "accessLogging").texts() != nil {
		r.log = &traffic.AccessLog{}
	}
	for _, name := range c.mesh.get("defaultProviders", "tracing").items() {
		r.collector = c.collectorOf(name)
	}
	if sampling := c.mesh.get("defaultConfig", "tracing", "sampling"); sampling != nil {
		r.sampling = new(sampling.percentage())
	}
	return r, c.mesh.get().source
}

func (c *conversion) applyTelemetry(r recording, s *source) recording {
	for _, n := range s.spec().get("accessLogging").items() {
		for _, provider := range n.get("providers").items() {
			if name := provider.get("name").text(); name != "envoy" && c.mesh.provider(name, "envoyFileAccessLog") == nil {
				c.warn(provider, "the log goes to Envoy's standard output as JSON instead; collect it from there")
			}
		}
		r.log = &traffic.AccessLog{}
		if filter := n.get("filter", "expression"); filter != nil {
			r.log.ErrorsOnly = strings.Contains(strings.Join(strings.Fields(filter.text()), ""), "response.code>=")
			c.warn(filter, "replaced with errorsOnly: %t, which is the only filter", r.log.ErrorsOnly)
		}
		if n.get("disabled").flag() {
			r.log = nil
		}
	}
	for _, n := range s.spec().get("tracing").items() {
		providers := n.get("providers").items()
		for _, provider := range providers {
			r.collector = c.collectorOf(provider.get("name"))
		}
		if share := n.get("randomSamplingPercentage"); share != nil {
			r.sampling = new(share.percentage())
		}
		if disabled := n.get("disableSpanReporting"); disabled != nil {
			r.noSpans = disabled.flag()
		}
		if r.collector == nil && len(providers) == 0 && !r.noSpans {
			c.warn(n, "left out, because it inherits no converted provider; name one, and add Istio's ConfigMap istio to the input")
		}
	}
	return r
}

// collectorOf returns nil, and warns, unless a provider of that name receives OTLP over gRPC.
func (c *conversion) collectorOf(name *node) *traffic.Collector {
	provider := c.mesh.provider(name.text(), "opentelemetry")
	if name == nil {
		return nil
	}
	if provider == nil || provider.get("http") != nil {
		c.warn(name, "tracing is left out, because spans are sent only by OTLP over gRPC; "+
			"add Istio's ConfigMap istio with such a provider to the input")
		return nil
	}
	return &traffic.Collector{Address: fmt.Sprint(providerHost(provider), ":", provider.get("port").port())}
}
