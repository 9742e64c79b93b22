package istio

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
)

// A converted Gateway gets a public load balancer. The Service of Istio's gateway may have admitted fewer clients.

// serviceOfGateway returns nil if the input lacks it.
func (c *conversion) serviceOfGateway(g *gatewayPods) *service {
	for _, s := range c.servicesIn[g.name.Namespace] {
		if c.spend(1) && s.source != nil && len(s.selector) > 0 && s.selector.selects(g.labels) {
			return s
		}
	}
	return nil
}

// infrastructureOf returns what keeps a Gateway as private as Istio's, or nil.
func (c *conversion) infrastructureOf(g *gatewayPods) *gateway.GatewayInfrastructure {
	s := c.serviceOfGateway(g)
	if s == nil {
		if g.isKnown {
			c.warn(g.source.root, "the Gateway %s gets a public load balancer; add the Service of its gateway to the input", g.name)
		}
		return nil
	}
	for _, server := range g.servers {
		isExposed := func(p corev1.ServicePort) bool {
			return p.Port == int32(server.port) || slices.Contains(s.podPorts(p), server.port)
		}
		if !slices.ContainsFunc(s.ports, isExposed) {
			c.warn(server.node, "its port becomes reachable, although the Service %s lacks it; remove the server if that is not meant",
				s.name)
		}
	}
	infrastructure := &gateway.GatewayInfrastructure{Annotations: map[gateway.AnnotationKey]gateway.AnnotationValue{}}
	for key, value := range s.source.root.get("metadata", "annotations").labels() {
		isOfTool := func(domain string) bool { return strings.Contains(key, domain+"/") }
		if !slices.ContainsFunc([]string{"kubectl.kubernetes.io", "helm.sh", "argoproj.io", "istio.io"}, isOfTool) {
			infrastructure.Annotations[gateway.AnnotationKey(key)] = gateway.AnnotationValue(value)
		}
	}
	spec := s.source.spec()
	if spec.get("type").text() != "LoadBalancer" || spec.get("loadBalancerClass") != nil {
		infrastructure.ParametersRef = &gateway.LocalParametersReference{Kind: "ConfigMap", Name: g.name.Name}
		c.warn(s.source.root, "the Gateway %s starts only when you create a ConfigMap of that name, "+
			"with this Service's type as serviceType, and any loadBalancerClass", g.name)
	} else if len(infrastructure.Annotations) == 0 {
		return nil
	}
	return infrastructure
}

// restrictSources converts the networks that the load balancer of Istio's gateway admits.
func (e *edge) restrictSources() {
	s := e.serviceOfGateway(e.gateway)
	if s == nil || e.gateway.servers == nil {
		return
	}
	written := s.source.spec().get("loadBalancerSourceRanges")
	if written.isEmpty() {
		return
	}
	e.from = s.source
	if !e.denyBy(constraint{key: "ipBlocks", negated: true, values: written.texts()}) {
		e.refuseAll(written, "these networks cannot be read; correct them")
	}
}
