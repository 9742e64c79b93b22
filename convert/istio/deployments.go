package istio

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

// This file finds the deployments of Istio's gateways.

// podsOrUnknown returns at least one workload, which has no settings if the input lacks the real one.
func (g *gatewayPods) podsOrUnknown() []*workload {
	if g.pods == nil {
		return []*workload{{labels: g.labels}}
	}
	return g.pods
}

// ingressesFor returns the deployments that a selector selects. The workloads behind one Service count as one.
func (c *conversion) ingressesFor(from *source, selector labels) (all []*gatewayPods) {
	type address struct {
		namespace string
		service   *service
	}
	found := map[address]*gatewayPods{}
	for _, w := range c.gatewayWorkloads(selector) {
		w.isGateway = true
		at := address{namespace: w.namespace}
		if services := c.servicesOfGateway(w.namespace, w.labels); services != nil {
			at.service = services[0]
		}
		if found[at] == nil {
			found[at] = c.addIngress(w.namespace, &gatewayPods{source: from, labels: w.labels, account: w.account, isKnown: true})
			all = append(all, found[at])
		}
		found[at].pods = lists.AppendNew(found[at].pods, w)
	}
	if all == nil {
		return []*gatewayPods{c.assumeIngress(from, selector)}
	}
	return all
}

// assumeIngress stands in for a deployment that the input lacks. The usual labels mean Istio's default installation.
func (c *conversion) assumeIngress(from *source, selector labels) *gatewayPods {
	for _, name := range []string{"ingressgateway", "egressgateway"} {
		if usual := (labels{"istio": name, "app": "istio-" + name}); len(selector) > 0 && selector.selects(usual) {
			return c.addIngress(c.mesh.rootNamespace, &gatewayPods{source: from, labels: usual, account: "istio-" + name + "-service-account"})
		}
	}
	c.warn(from.root, "its Secrets and policies are assumed to be in this namespace; add the Deployment of its gateway to the input")
	return c.addIngress(from.name.Namespace, &gatewayPods{source: from, labels: selector})
}

// addIngress returns the deployment with the same labels instead, if there is one.
func (c *conversion) addIngress(namespace string, found *gatewayPods) *gatewayPods {
	for _, g := range c.ingresses {
		if g.name.Namespace == namespace && maps.Equal(g.labels, found.labels) {
			return g
		}
	}
	c.spend(len(c.ingresses))
	name := cmp.Or(found.labels["istio"], found.labels["app"], "ingress")
	found.name = c.newName("Gateway", namespace, name[:min(len(name), 48)]) // its Deployment has a longer name
	found.isEgress = strings.Contains(name, "egress")
	found.services = c.servicesOfGateway(namespace, found.labels)
	found.clientCAs = map[uint16]string{}
	c.ingresses = append(c.ingresses, found)
	return found
}

// gatewayWorkloads returns those that a Gateway's selector matches. A Deployment comes before its Pods, which have more labels.
func (c *conversion) gatewayWorkloads(selector labels) (found []*workload) {
	for namespace, workloads := range c.workloadsIn {
		for _, w := range workloads {
			if c.spend(1) && len(selector) > 0 && traffic.IsLabel(namespace) && selector.selects(w.labels) {
				found = append(found, w)
			}
		}
	}
	for _, s := range c.installed {
		isReal := func(w *workload) bool { return s.selector.selects(w.labels) }
		workloads := c.workloadsIn[s.name.Namespace]
		if c.spend(len(workloads)) && len(selector) > 0 && selector.selects(s.selector) && !slices.ContainsFunc(workloads, isReal) {
			found = append(found, s.pods...)
		}
	}
	if slices.ContainsFunc(found, func(w *workload) bool { return w.hasProxy }) { // the others are programs with the same label
		found = slices.DeleteFunc(found, func(w *workload) bool { return !w.hasProxy })
	}
	slices.SortStableFunc(found, func(a, b *workload) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(len(a.labels), len(b.labels)),
			cmp.Compare(a.source.String(), b.source.String()))
	})
	return found
}

// readAPIGateway reads a Gateway of the Gateway API. Istio copies its labels and annotations to its pods and its Service.
func (c *conversion) readAPIGateway(s *source) {
	c.warn(s.spec().get("gatewayClassName"), "set it to %s when you have applied the result, which has its policies", kinds.GatewayClass)
	metadata, infrastructure := s.root.get("metadata"), s.spec().get("infrastructure")
	for _, n := range metadata.get("annotations").entries() {
		if configuresCloud(n.key) && infrastructure.get("annotations", n.key) == nil {
			c.warn(n, "if this is meant for the load balancer, copy it to spec.infrastructure.annotations first; only Istio reads it here")
		}
	}
	own := labels{gateway.GatewayNameLabelKey: s.name.Name}
	g := &gatewayPods{source: s, name: s.name, labels: own, isKnown: true, isAPIGateway: true}
	g.account = cmp.Or(metadata.get("annotations", "gateway.istio.io/service-account").text(), s.name.Name+"-istio")
	g.services = c.servicesOfGateway(s.name.Namespace, own)
	for _, w := range c.workloadsIn[s.name.Namespace] {
		if c.spend(1) && own.selects(w.labels) {
			w.isGateway = true
			g.pods = append(g.pods, w)
		}
	}
	if g.pods == nil {
		w := &workload{source: s, labels: metadata.get("labels").labels()}
		w.annotations = []*node{infrastructure.get("annotations"), metadata.get("annotations")}
		maps.Copy(w.labels, infrastructure.get("labels").labels())
		maps.Copy(w.labels, labels{gateway.GatewayNameLabelKey: s.name.Name, "istio.io/gateway-name": s.name.Name})
		g.pods = []*workload{w}
	}
	c.ingresses = append(c.ingresses, g)
}
