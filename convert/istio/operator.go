package istio

import (
	"cmp"
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// An IstioOperator stands for the Deployment and the Service of each ingress gateway that it installs. They count only
// where the input lacks the real ones.

const (
	operatorKind   = "IstioOperator"
	defaultGateway = "istio-ingressgateway"
)

// installNamespace returns the namespace of an operator's control plane, or "".
func installNamespace(operator *source) string {
	spec := operator.spec()
	return cmp.Or(spec.get("values", "global", "istioNamespace").text(), spec.get("namespace").text())
}

func (c *conversion) readOperators() {
	for _, s := range c.objectsOf(operatorKind) {
		spec := s.spec()
		skipIgnored(spec, "")
		spec.get("components", "egressGateways").mark(skipped) // the Gateways that select them get a warning
		profile := spec.get("profile")
		name := cmp.Or(profile.text(), "default")
		if !slices.Contains([]string{"default", "minimal", "empty"}, name) {
			c.report(profile, "the settings of this profile are not read; add the ConfigMap istio and the gateways' Deployments and Services")
		}
		values := spec.get("values", "gateways", defaultGateway)
		hasDefault := slices.Contains([]string{"default", "demo", "openshift", "preview", "stable"}, name)
		for _, component := range spec.get("components", "ingressGateways").items() {
			hasDefault = hasDefault && component.get("name").text() != defaultGateway
			c.installGateway(s, component, values)
		}
		if hasDefault {
			c.installGateway(s, nil, values)
		}
	}
}

// skipIgnored marks the settings that concern no request, also those deep in a value that nothing reads.
func skipIgnored(n *node, field string) {
	if n == nil || field == "meshConfig" || field == "values.meshConfig" {
		return
	}
	if findRow(operatorKind, field).NoEffect {
		n.mark(skipped)
		return
	}
	for _, child := range n.children {
		skipIgnored(child, subfield(field, child.key))
	}
}

// installGateway reads a component over the values of the chart. Either may be nil.
func (c *conversion) installGateway(operator *source, component, values *node) {
	if enabled := cmp.Or(component.get("enabled"), values.get("enabled")); enabled != nil && !enabled.flag() {
		cmp.Or(component, values).mark(skipped)
		return
	}
	name := traffic.Name{
		Namespace: cmp.Or(component.get("namespace").text(), installNamespace(operator), "istio-system"),
		Name:      cmp.Or(component.get("name").text(), defaultGateway),
	}
	k8s := component.get("k8s")
	spec := k8s.get("service")
	setting := func(key string) *node { return cmp.Or(spec.get(key), values.get(key)) }
	w := &workload{
		source:    operator,
		namespace: name.Namespace,
		labels:    labels{"app": defaultGateway, "istio": "ingressgateway"},
		account:   name.Name + "-service-account",
		hasProxy:  true,
	}
	maps.Copy(w.labels, values.get("labels").labels())
	maps.Copy(w.labels, component.get("label").labels())
	for _, annotations := range []*node{k8s.get("podAnnotations"), values.get("podAnnotations")} {
		annotations.mark(skipped) // they are reported with all other annotations
		w.annotations = append(w.annotations, annotations)
	}
	s := &service{source: operator, name: name, selector: w.labels, pods: []*workload{w}, ports: defaultGatewayPorts()}
	if ports := setting("ports"); ports != nil {
		s.ports = readPorts(ports)
		for _, port := range ports.items() {
			port.get("nodePort").mark(skipped)
		}
	}
	s.balancer = readBalancer(cmp.Or(component, values, operator.root), setting, "LoadBalancer")
	maps.Copy(s.balancer.annotations, values.get("serviceAnnotations").labels())
	maps.Copy(s.balancer.annotations, k8s.get("serviceAnnotations").labels())

	// Anything else, such as an overlay, may be what keeps the gateway private.
	if component != nil {
		c.reportUnread(component, operatorKind, "components.NAME")
	}
	if values != nil {
		c.reportUnread(values, operatorKind, "values.gateways."+defaultGateway)
	}
	s.balancer.isUnclear = s.balancer.isUnclear || component.hasRemark() || values.hasRemark()
	if traffic.IsLabel(name.Namespace) {
		c.installed = append(c.installed, s)
	}
}
