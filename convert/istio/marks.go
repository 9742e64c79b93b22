package istio

import (
	"slices"
	"strings"
)

// This file accounts for the labels and annotations under istio.io, on every object of the input.

const (
	proxyConfigMark = "proxy.istio.io/config"
	waypointMark    = "istio.io/use-waypoint"
)

// markRows has their names as its fields. Any other name under istio.io gets a warning too.
var markRows = []Row{
	ignored("", "istio.io/dry-run istio.io/rev istio.io/tag istio.io/gateway-name istio.io/waypoint-for "+
		"istio.io/use-waypoint-namespace istio.io/use-waypoint-canary-namespace "+
		"ambient.istio.io/redirection galley.istio.io/analyze-suppress gateway.istio.io/controller-version gateway.istio.io/managed "+
		"install.operator.istio.io/* operator.istio.io/* prometheus.istio.io/merge-metrics proxy.istio.io/overrides "+
		"readiness.status.sidecar.istio.io/* status.sidecar.istio.io/port security.istio.io/tlsMode service.istio.io/* "+
		"sidecar.istio.io/status sidecar.istio.io/stats* sidecar.istio.io/extraStatTags sidecar.istio.io/proxy* "+
		"sidecar.istio.io/logLevel sidecar.istio.io/agentLogLevel sidecar.istio.io/componentLogLevel sidecar.istio.io/discoveryAddress "+
		"sidecar.istio.io/nativeSidecar sidecar.istio.io/rewriteAppHTTPProbers sidecar.istio.io/userVolume*"),
	missing("", "sidecar.istio.io/inject", "give the pods the label federator.dev/inject with the value enabled or disabled; "+
		"a pod without a sidecar enforces no policy"),
	missing("", "istio.io/dataplane-mode", "there is no ambient mode; set the label federator.dev/inject instead, "+
		"and check the rules with paths or methods, which a sidecar applies and ztunnel could not"),
	missing("", waypointMark+" istio.io/use-waypoint-canary istio.io/use-waypoint-canary-weight istio.io/ingress-use-waypoint",
		"sidecars take over the waypoint's routes and policies, also for the calls that bypassed it; "+
			"remove the label when the pods have moved").unless("none"),
	missing("", "sidecar.istio.io/interceptionMode", "a sidecar always redirects connections").unless("REDIRECT"),
	missing("", "traffic.sidecar.istio.io/excludeInboundPorts", "set federator.dev/exclude-inbound-ports, "+
		"or the policies apply to these ports too").unless("15020"),
	missing("", "traffic.sidecar.istio.io/excludeOutboundPorts", "set federator.dev/exclude-outbound-ports"),
	missing("", "traffic.sidecar.istio.io/excludeOutboundIPRanges", "set federator.dev/exclude-outbound-networks"),
	missing("", "traffic.sidecar.istio.io/include*", "a sidecar captures everything; list the exceptions in federator.dev/exclude-*").unless("*"),
	missing("", "networking.istio.io/exportTo", "all namespaces can call the Service; restrict its callers with an AccessPolicy").unless("*"),
	missing("", "networking.istio.io/service-type", "the Gateway gets a public load balancer, "+
		"unless you set serviceType in its ConfigMap first").unless("LoadBalancer"),
	missing("", "networking.istio.io/traffic-distribution", "call the service's federated name, which prefers the caller's zone"),
	missing("", "topology.istio.io/*", "set the region and the network when you install federator"),
}

// gatewayMarks only make Istio run a pod as a gateway or as its control plane.
var gatewayMarks = []string{"sidecar.istio.io/inject", "inject.istio.io/templates", "istio.io/dataplane-mode"}

func isIstioMark(key string) bool {
	domain, _, _ := strings.Cut(key, "/")
	return domain == "istio.io" || strings.HasSuffix(domain, ".istio.io")
}

func markRow(key string) Row {
	includes := func(pattern string) bool {
		prefix, isOpen := strings.CutSuffix(pattern, "*")
		return key == pattern || isOpen && strings.HasPrefix(key, prefix)
	}
	for _, row := range markRows {
		if slices.ContainsFunc(strings.Fields(row.Fields), includes) {
			return row
		}
	}
	return Row{Advice: "federator does not read it; check whether your programs depend on it"}
}

func (c *conversion) reportMarks() {
	isPartOfIstio := map[*source]bool{}
	for _, workloads := range c.workloadsIn {
		for _, w := range workloads {
			isPartOfIstio[w.source] = w.isGateway || w.labels["app"] == "istiod" || w.labels["gateway.istio.io/managed"] != ""
		}
	}
	for _, s := range c.sources {
		holders := []*node{s.root.get("metadata")}
		if path := podTemplates[s.group+" "+s.kind]; len(path) > 0 {
			holders = append(holders, s.root.get(path...).get("metadata"))
		}
		if s.group == gatewayGroup {
			holders = append(holders, s.spec().get("infrastructure"))
		}
		for _, n := range holders {
			c.reportMarksIn(n.get("labels"), isPartOfIstio[s])
			c.reportMarksIn(n.get("annotations"), isPartOfIstio[s])
		}
	}
	for _, s := range c.installed {
		for _, annotations := range s.pods[0].annotations {
			c.reportMarksIn(annotations, true)
		}
	}
}

func (c *conversion) reportMarksIn(marks *node, isPartOfIstio bool) {
	for _, n := range marks.entries() {
		switch {
		case !isIstioMark(n.key) || !c.spend(100) || isPartOfIstio && slices.Contains(gatewayMarks, n.key):
		case n.key == proxyConfigMark:
			if config := c.proxyConfig(marks); config != nil {
				c.reportUnread(config, meshConfigKind, "defaultConfig")
			}
		default:
			// An empty value can have a meaning: includeInboundPorts then captures no port.
			row := markRow(n.key)
			isIdle := slices.Contains(strings.Fields(row.idle), n.scalar) || n.isEmpty() && strings.Contains(n.key, "/exclude")
			if !row.NoEffect && !isIdle {
				c.warn(n, "not converted: %s", row.Advice)
			}
		}
	}
}

// proxyConfig returns the settings in the annotation of that name, or nil. If they cannot be read, the node has a remark.
func (c *conversion) proxyConfig(annotations *node) *node {
	n := annotations.get(proxyConfigMark)
	if n.isEmpty() && (n == nil || n.outcome != reported) {
		return nil
	}
	if n.shape == scalarShape && n.outcome != reported && c.parseEmbedded(n) != nil && !n.isEmpty() && n.entries() == nil {
		c.report(n, "not converted: expected the fields of a ProxyConfig")
	}
	return n
}
