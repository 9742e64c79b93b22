package istio

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

// gatewayPods is a deployment of Istio's gateway. All Gateways that select it become one, which keeps their common address.
type gatewayPods struct {
	// source is nil if no Gateway of the input selects it.
	source *source
	name   traffic.Name
	// labels and account are those of Istio's pods. Unless isKnown, the pods may have other labels too.
	labels  labels
	account string
	isKnown bool
	// pods are its workloads, if it is known, and services those that select them. The Gateway replaces the first Service.
	pods     []*workload
	services []*service
	// isAPIGateway is true for a Gateway of the Gateway API, which only needs another class.
	isAPIGateway bool
	isEgress     bool
	// gateways are Istio's, as NAMESPACE/NAME.
	gateways []string
	servers  []*server
	// clientCAs has the ConfigMap that verifies the clients of each port.
	clientCAs map[uint16]string
	// edge converts its policies.
	edge *edge
}

type server struct {
	node    *node
	gateway string
	// port is the one that clients call, and number the one that the server and its VirtualServices name.
	port, number uint16
	// protocol and tls are those of its listeners.
	protocol  gateway.ProtocolType
	tls       *gateway.ListenerTLSConfig
	clientCA  string
	hosts     []serverHost
	redirects bool
}

// serverHost admits the VirtualServices of a namespace, or of "*".
type serverHost struct{ namespace, name string }

// caller returns the identity under which the converted Gateway calls its backends.
func (g *gatewayPods) caller() string { return g.name.Namespace + "/" + ingress.Account(g.name.Name) }

func (c *conversion) readGateways() {
	for _, s := range c.objectsOf("Gateway") {
		for _, g := range c.ingressesFor(s, s.spec().get("selector").labels()) {
			c.readServers(g, s)
		}
	}
	for _, s := range c.sources {
		if s.group == gatewayGroup && s.kind == "Gateway" && s.spec().get("gatewayClassName").text() == "istio" {
			c.readAPIGateway(s)
		}
	}
	c.ingressesFor(nil, labels{"istio": "ingressgateway"}) // policies may name it, although the input has no Gateway
}

func (c *conversion) readServers(g *gatewayPods, s *source) {
	g.gateways = append(g.gateways, s.name.String())
	if g.isEgress {
		c.report(s.root, "not converted, because an EgressGateway needs its regions and exit addresses; write one named %s", g.name.Name)
		return
	}
	for _, n := range s.spec().get("servers").items() {
		if !c.spend(1000) {
			return
		}
		if server := c.readServer(g, n); server != nil {
			g.servers = append(g.servers, server)
		}
	}
}

// readServer returns nil, and warns, if the server cannot be converted.
func (c *conversion) readServer(g *gatewayPods, n *node) *server {
	s := &server{node: n, gateway: n.source.name.String(), number: n.get("port", "number").port()}
	s.port = c.publicPort(g, n, s.number)
	for _, ignored := range []*node{n.get("name"), n.get("port", "name"), n.get("port", "targetPort")} {
		ignored.mark(skipped)
	}
	for _, written := range n.get("hosts").items() {
		namespace, name, hasNamespace := strings.Cut(strings.ToLower(written.text()), "/")
		if !hasNamespace {
			namespace, name = "*", namespace
		}
		if namespace == "." {
			namespace = n.source.name.Namespace
		}
		if name != "*" && !traffic.IsHostname(name) || namespace != "*" && !traffic.IsLabel(namespace) {
			written.refuse("a host name that a listener accepts, which excludes IP addresses")
			continue
		}
		s.hosts = append(s.hosts, serverHost{namespace, name})
	}
	switch strings.ToUpper(n.get("port", "protocol").text()) {
	case "HTTP", "HTTP2", "GRPC", "GRPC-WEB":
		s.protocol = gateway.HTTPProtocolType
		s.redirects = n.get("tls", "httpsRedirect").flag()
	case "HTTPS":
		s.protocol = gateway.HTTPSProtocolType
	case "TLS":
		s.protocol = gateway.TLSProtocolType
	case "TCP", "MONGO", "MYSQL", "REDIS":
		s.protocol = gateway.TCPProtocolType
	}
	problem := ""
	switch {
	case s.protocol == "" || s.number == 0 || s.hosts == nil:
		problem = "it needs a port number, a protocol of TCP, and a host"
	case s.port == 0:
		problem = fmt.Sprintf("no port of the Service %s leads there, and a listener would publish it; if that is meant, add the port",
			g.services[0].name)
	case n.get("bind").text() != "" && n.get("bind").text() != "0.0.0.0":
		problem = "a listener accepts connections on all addresses; put the server on a Gateway with a ClusterIP Service"
	case s.protocol == gateway.HTTPSProtocolType || s.protocol == gateway.TLSProtocolType:
		problem = c.readServerTLS(g, s, n.get("tls"))
	case s.protocol == gateway.TCPProtocolType && !n.get("tls").isEmpty():
		problem = "a listener of TCP has no TLS; use the protocol TLS"
	}
	if problem != "" {
		c.report(n, "left out, because %s", problem)
		return nil
	}
	return s
}

// readServerTLS returns why the server cannot be converted, or "".
func (c *conversion) readServerTLS(g *gatewayPods, s *server, n *node) (problem string) {
	n.get("httpsRedirect").mark(skipped) // the clients already use TLS
	mode := cmp.Or(n.get("mode").text(), "PASSTHROUGH")
	switch mode {
	case "PASSTHROUGH":
		s.protocol = gateway.TLSProtocolType
		s.tls = &gateway.ListenerTLSConfig{Mode: new(gateway.TLSModePassthrough)}
		return ""
	case "SIMPLE", "MUTUAL":
	case "OPTIONAL_MUTUAL":
		c.warn(n.get("mode"), "clients are not asked for a certificate; if the backend needs it, set the Gateway's tls.frontend")
	default:
		return "only Istio's own proxies can use its TLS mode; between networks, run federator's gateways instead"
	}
	secrets := n.get("credentialNames").texts()
	if name := n.get("credentialName").text(); name != "" {
		secrets = append(secrets, name)
	}
	if secrets == nil {
		secrets = []string{asLabel(n.source.name.Name) + "-tls"}
		c.warn(n, "a listener reads no files; create the Secret %s/%s with the certificate and its key", g.name.Namespace, secrets[0])
		for _, key := range []string{"serverCertificate", "privateKey", "caCertificates", "tlsCertificates"} {
			n.get(key).mark(reported)
		}
	}
	s.tls = &gateway.ListenerTLSConfig{Mode: new(gateway.TLSModeTerminate)}
	for _, name := range secrets {
		if !traffic.IsSubdomain(name) {
			return "its credential is not the name of a Secret"
		}
		s.tls.CertificateRefs = append(s.tls.CertificateRefs, gateway.SecretObjectReference{Name: gateway.ObjectName(name)})
	}
	if mode != "MUTUAL" {
		return ""
	}
	for _, key := range []string{"subjectAltNames", "verifyCertificateSpki", "verifyCertificateHash", "caCrl"} {
		if !n.get(key).isEmpty() {
			return fmt.Sprintf("a listener would ignore %s, and admit every certificate of the CA; "+
				"issue these clients' certificates from a CA of their own", key)
		}
	}
	s.clientCA = asLabel(cmp.Or(n.get("caCertCredentialName").text(), secrets[0]+"-cacert"))
	if s.protocol != gateway.HTTPSProtocolType || cmp.Or(g.clientCAs[s.port], s.clientCA) != s.clientCA {
		return "client certificates require HTTPS, and one CA for all host names of a port; move it to another port"
	}
	g.clientCAs[s.port] = s.clientCA
	c.warn(n.get("mode"), "all host names of port %d require a client certificate; create the ConfigMap %s/%s with the CA as ca.crt",
		s.port, g.name.Namespace, s.clientCA)
	return ""
}

// listener serves one host name of the servers that share its routes.
type listener struct {
	name, host string
	// servers are all those of a plaintext port, or else only one.
	servers []*server
}

// listenersOf also removes the servers that cannot share their port.
func (c *conversion) listenersOf(g *gatewayPods) (all []*listener) {
	var names output
	usesTLS := func(s *server) bool { return s.tls != nil }
	for _, s := range g.servers {
		c.spend(len(g.servers) + len(all)*len(s.hosts))
		first := g.servers[slices.IndexFunc(g.servers, func(other *server) bool { return other.port == s.port })]
		if first.protocol != s.protocol && !(usesTLS(first) && usesTLS(s)) {
			c.warn(s.node, "left out, because port %d already has the protocol %s", s.port, first.protocol)
			continue
		}
		sharing := []*server{s}
		if !usesTLS(s) {
			sharing = slices.DeleteFunc(slices.Clone(g.servers), func(other *server) bool {
				return other.port != s.port || other.protocol != s.protocol
			})
		}
		for _, h := range c.listenerHosts(g, s, all) {
			if s.protocol == gateway.TCPProtocolType {
				h.name = "*"
			}
			i := slices.IndexFunc(all, func(l *listener) bool { return l.servers[0].port == s.port && l.host == h.name })
			if i < 0 {
				name := asLabel(fmt.Sprint(s.protocol, "-", s.port, "-", strings.Replace(h.name, "*.", "any.", 1)))
				all = append(all, &listener{names.unique("", name), h.name, sharing})
			} else if !slices.Contains(all[i].servers, s) {
				c.warn(s.node, "its host %s is left out, because an earlier server has it on the same port", h.name)
			}
		}
	}
	return all
}

// listenerHosts returns the host names for which a server needs listeners.
//
// A server of HTTPS serves all its hosts on one connection, and a listener answers 421 for the host of another. So they share
// one listener without a host name, and the routes name them. That requires that no other listener would take their connections.
func (c *conversion) listenerHosts(g *gatewayPods, s *server, earlier []*listener) []serverHost {
	first := s.hosts[0]
	if s.protocol != gateway.HTTPSProtocolType || !slices.ContainsFunc(s.hosts, func(h serverHost) bool { return h.name != first.name }) {
		return s.hosts
	}
	isPossible := !slices.ContainsFunc(earlier, func(l *listener) bool { return l.servers[0].port == s.port && l.host == "*" })
	for _, h := range s.hosts {
		takesIt := func(other *server) bool {
			return other != s && other.port == s.port && c.spend(len(other.hosts)) &&
				slices.ContainsFunc(other.hosts, func(wide serverHost) bool { return covers(wide.name, h.name) })
		}
		isPossible = isPossible && h.namespace == first.namespace && !slices.ContainsFunc(g.servers, takesIt)
	}
	if !isPossible {
		c.warn(s.node, "each of its hosts gets a listener, which answers 421 for the others; browsers then reconnect, "+
			"but a proxy in front must send each host as the server name")
		return s.hosts
	}
	return []serverHost{{first.namespace, "*"}}
}

func (l *listener) spec(g *gatewayPods) gateway.Listener {
	first := l.servers[0]
	spec := gateway.Listener{
		Name:     gateway.SectionName(l.name),
		Port:     gateway.PortNumber(first.port),
		Protocol: first.protocol,
		TLS:      first.tls,
	}
	if l.host != "*" {
		spec.Hostname = new(gateway.Hostname(l.host))
	}
	var namespaces []string
	for _, s := range l.servers {
		for _, h := range s.hosts {
			if covers(h.name, l.host) || s.protocol == gateway.TCPProtocolType || s.tls != nil && l.host == "*" {
				namespaces = append(namespaces, h.namespace)
			}
		}
		if s.redirects {
			namespaces = append(namespaces, g.name.Namespace)
		}
	}
	admitted := &gateway.RouteNamespaces{From: new(gateway.NamespacesFromAll)}
	if !slices.Contains(namespaces, "*") {
		slices.Sort(namespaces)
		admitted.From = new(gateway.NamespacesFromSelector)
		admitted.Selector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
			{Key: "kubernetes.io/metadata.name", Operator: metav1.LabelSelectorOpIn, Values: slices.Compact(namespaces)},
		}}
	}
	spec.AllowedRoutes = &gateway.AllowedRoutes{Namespaces: admitted}
	return spec
}

func (c *conversion) writeGateway(g *gatewayPods, listeners []*listener) {
	spec := gateway.GatewaySpec{GatewayClassName: kinds.GatewayClass, Infrastructure: c.infrastructureOf(g)}
	spec.Listeners = lists.Map(listeners, func(l *listener) gateway.Listener { return l.spec(g) })
	for _, port := range slices.Sorted(maps.Keys(g.clientCAs)) {
		spec.TLS = cmp.Or(spec.TLS, &gateway.GatewayTLSConfig{Frontend: &gateway.FrontendTLSConfig{}})
		authority := gateway.ObjectReference{Kind: "ConfigMap", Name: gateway.ObjectName(g.clientCAs[port])}
		spec.TLS.Frontend.PerPort = append(spec.TLS.Frontend.PerPort, gateway.TLSPortConfig{
			Port: gateway.PortNumber(port),
			TLS:  gateway.TLSConfig{Validation: &gateway.FrontendTLSValidation{CACertificateRefs: []gateway.ObjectReference{authority}}},
		})
	}
	c.write(g.source, "Gateway", g.name, spec)
}
