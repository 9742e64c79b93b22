package istio

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// A converted Gateway gets a public load balancer, and takes its peers for its clients. The Service of Istio's gateway may
// have admitted fewer clients, and its pods may have known that they are behind a proxy.

// balancer is how clients reach a Service from outside its cluster.
type balancer struct {
	node        *node
	annotations labels
	// exists is true for the type LoadBalancer.
	exists bool
	// isUnclear is true if it has a setting that is not converted, and that may keep it private.
	isUnclear    bool
	sourceRanges *node
}

// readBalancer reads the fields of a Service's spec, apart from its annotations.
func readBalancer(n *node, field func(key string) *node, defaultType string) *balancer {
	address, _ := netip.ParseAddr(field("loadBalancerIP").text()) // a Gateway gets a new address in any case
	b := &balancer{
		node:         n,
		annotations:  labels{},
		exists:       cmp.Or(field("type").text(), defaultType) == "LoadBalancer",
		sourceRanges: field("loadBalancerSourceRanges"),
	}
	b.sourceRanges.texts()
	b.isUnclear = field("loadBalancerClass").text() != "" || address.IsPrivate()
	return b
}

func defaultGatewayPorts() []corev1.ServicePort {
	return []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(8080)}, {Port: 443, TargetPort: intstr.FromInt32(8443)}}
}

// servicesOfGateway returns those that select some pods of a namespace. The first has a load balancer, if any has.
func (c *conversion) servicesOfGateway(namespace string, pods labels) (found []*service) {
	for _, candidates := range [][]*service{c.servicesIn[namespace], c.installed} {
		for _, s := range candidates {
			if c.spend(1) && s.balancer != nil && s.name.Namespace == namespace && len(s.selector) > 0 && s.selector.selects(pods) {
				found = append(found, s)
			}
		}
		if found != nil {
			break
		}
	}
	if i := slices.IndexFunc(found, func(s *service) bool { return s.balancer.exists }); i > 0 {
		found[0], found[i] = found[i], found[0]
	}
	return found
}

// portsLeadingTo returns the ports on which a Service reaches a server. Istio takes the server's number for a port of the
// Service if there is one, and otherwise for a port of the pods.
func (s *service) portsLeadingTo(number uint16) (ports []uint16) {
	target := intstr.FromInt32(int32(number))
	if i := slices.IndexFunc(s.ports, func(p corev1.ServicePort) bool { return p.Port == int32(number) }); i >= 0 {
		target = s.ports[i].TargetPort
		ports = []uint16{number}
	}
	for _, p := range s.ports {
		if p.TargetPort == target {
			ports = lists.AppendNew(ports, uint16(p.Port))
		}
	}
	return ports
}

// publicPort returns the port that the clients of a server call, or zero if the gateway's Service does not lead there.
func (c *conversion) publicPort(g *gatewayPods, server *node, number uint16) uint16 {
	if g.services == nil {
		if number != 80 && number != 443 {
			c.warn(server, "its listener has the port %d, which Istio's gateway may publish under another number, or not at all; "+
				"add the Service of the gateway to the input", number)
		}
		return number
	}
	ports := g.services[0].portsLeadingTo(number)
	if ports == nil {
		return 0
	}
	if len(ports) > 1 {
		c.warn(server, "its listener has only the port %d; if clients call port %d too, add a server for it", ports[0], ports[1])
	}
	for _, other := range g.services[1:] {
		if other.portsLeadingTo(number) != nil {
			c.warn(other.balancer.node, "left out, because the Gateway %s has one Service, which replaces %s; "+
				"for the clients of this one, write another Gateway", g.name, g.services[0].name)
		}
	}
	return ports[0]
}

// configuresCloud reports whether an annotation may be meant for a load balancer.
func configuresCloud(key string) bool {
	isOfTool := func(domain string) bool { return strings.Contains(key, domain+"/") }
	return !slices.ContainsFunc([]string{"kubectl.kubernetes.io", "helm.sh", "argoproj.io", "istio.io"}, isOfTool)
}

// infrastructureOf returns what keeps a Gateway as private as Istio's, or nil.
func (c *conversion) infrastructureOf(g *gatewayPods) *gateway.GatewayInfrastructure {
	infrastructure := &gateway.GatewayInfrastructure{Annotations: map[gateway.AnnotationKey]gateway.AnnotationValue{}}
	hold := func(n *node, advice string) *gateway.GatewayInfrastructure {
		infrastructure.ParametersRef = &gateway.LocalParametersReference{Kind: "ConfigMap", Name: g.name.Name}
		c.warn(n, "the Gateway %s starts only when you create a ConfigMap of that name, %s", g.name, advice)
		return infrastructure
	}
	if g.services == nil {
		return hold(g.source.root, "because Istio's gateway may be private; add its Deployment and Service to the input")
	}
	if !g.isKnown {
		c.warn(g.source.root, "the Gateway %s assumes that no proxy is in front of it, and that Istio's gateway has its default labels; "+
			"add the Deployment of Istio's gateway to the input", g.name)
	}
	b := g.services[0].balancer
	for _, key := range slices.Sorted(maps.Keys(b.annotations)) {
		if configuresCloud(key) {
			infrastructure.Annotations[gateway.AnnotationKey(key)] = gateway.AnnotationValue(b.annotations[key])
		}
	}
	ranges, isValid := b.admitted()
	if ranges != "" && isValid && b.exists {
		infrastructure.Annotations[sourceRangesKey] = gateway.AnnotationValue(ranges)
	}
	switch {
	case !isValid:
		return hold(b.sourceRanges, "because these networks are invalid, or too many for an annotation; restrict its load balancer first")
	case !b.exists:
		return hold(b.node, "with this Service's type as serviceType")
	case b.isUnclear:
		return hold(b.node, "because a setting that is not converted may keep this load balancer private; put any loadBalancerClass there")
	case len(infrastructure.Annotations) == 0:
		return nil
	}
	return infrastructure
}

// sourceRangesKey is the annotation that becomes the loadBalancerSourceRanges of a Gateway's Service. An EdgePolicy cannot
// replace them, because the peer of the gateway may be the load balancer itself.
const sourceRangesKey = corev1.AnnotationLoadBalancerSourceRangesKey

// admitted returns the source ranges as the value of [sourceRangesKey], or false if they cannot be one.
func (b *balancer) admitted() (ranges string, isValid bool) {
	const maxAnnotation = 4096 // in a Gateway
	var networks []string
	for _, written := range b.sourceRanges.texts() {
		network, err := parseNetwork(strings.TrimSpace(written))
		if err != nil {
			return "", false
		}
		networks = append(networks, network)
	}
	ranges = strings.Join(networks, ",")
	return ranges, len(ranges) <= maxAnnotation && b.sourceRanges.firstUnread() == nil
}

// requireSourceRanges closes a Gateway of the Gateway API, which the user changes, unless it keeps the ranges of its Service.
func (e *edge) requireSourceRanges() {
	g := e.gateway
	if !g.isAPIGateway || g.source.spec().get("infrastructure", "annotations", sourceRangesKey) != nil {
		return
	}
	for _, s := range g.services {
		if b := s.balancer; !b.sourceRanges.isEmpty() || b.annotations[sourceRangesKey] != "" {
			e.refuseAll(b.node, "its new load balancer would admit everybody; "+
				"list this Service's source ranges in the Gateway's spec.infrastructure.annotations as "+sourceRangesKey+", and convert again")
		}
	}
}

// findClients converts gatewayTopology. Without it, an address list would see the load balancer's address for every client.
func (e *edge) findClients() {
	ofMesh := e.mesh.get("defaultConfig", "gatewayTopology")
	first := true
	for _, w := range e.gateway.podsOrUnknown() {
		n := ofMesh
		for _, annotations := range slices.Backward(w.annotations) {
			config := e.proxyConfig(annotations)
			if config != nil && config.outcome == reported {
				e.refuseAll(config, "these settings may say how it finds the address of a client; correct them")
			}
			n = cmp.Or(config.get("gatewayTopology"), n)
		}
		found := e.readTopology(n)
		switch {
		case found == nil && n != ofMesh && e.readTopology(ofMesh) != nil:
			e.refuseAll(n, "it is unclear whether the mesh's gatewayTopology applies beside this one; repeat its fields here")
		case first && found != nil:
			e.from = n.source
			e.policy.LoadBalancer = found
		case !first && !sameBalancer(found, e.policy.LoadBalancer):
			e.refuseAll(w.source.root, "its pods differ in their gatewayTopology; pass only the workload that is in use")
		}
		first = false
	}
}

func sameBalancer(a, b *edgepolicy.LoadBalancer) bool {
	return a == b || a != nil && b != nil && a.TrustedHops == b.TrustedHops && a.ProxyProtocol == b.ProxyProtocol
}

// readTopology returns nil if the peers of the gateway are its clients.
func (e *edge) readTopology(n *node) *edgepolicy.LoadBalancer {
	b := &edgepolicy.LoadBalancer{TrustedHops: n.get("numTrustedProxies").number(8)}
	if proxy := n.get("proxyProtocol"); proxy != nil {
		b.ProxyProtocol = proxy.is(objectShape, "{}")
	}
	if details := n.get("forwardClientCertDetails"); details != nil {
		e.reportField(details, findRow(meshConfigKind, "defaultConfig.gatewayTopology.forwardClientCertDetails"))
	}
	switch {
	case n.firstUnread() != nil:
		e.refuseAll(n, "it would not find the address of a client; correct this setting")
	case b.ProxyProtocol && b.TrustedHops > 0:
		e.refuseAll(n, "it reads either the PROXY protocol or X-Forwarded-For; remove one of them")
	case b.ProxyProtocol || b.TrustedHops > 0:
		return b
	}
	return nil
}
