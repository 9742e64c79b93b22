package ingress

import (
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// Gateway is one Gateway with everything that is attached to it and accepted. It is never changed, and a part
// that has not changed keeps its pointer in the next version.
type Gateway struct {
	Name traffic.Name
	// Cluster is the Kubernetes cluster that it comes from. It is empty for an operator's Gateway.
	Cluster string
	// Addresses are the IP addresses or host names at which clients reach it.
	Addresses []string
	// Ports are in order.
	Ports []*Port
	// PortNumbers are those of Ports, and those of the listeners that only lack a certificate. They are in order.
	PortNumbers []uint16
	// AwaitedHosts are the host names of the listeners that only lack a certificate.
	AwaitedHosts []string
	// BackendTLS has the ports of backends to which it speaks TLS because of a BackendTLSPolicy. It does not apply
	// to TCP listeners, nor to TLS listeners without certificates.
	BackendTLS map[BackendPort]*BackendTLS
	// ClientCertificate is presented to those backends. It may be nil.
	ClientCertificate *Certificate
	// Edge is the effect of the edge policies that target the Gateway.
	Edge edgepolicy.Gateway
	// AccessLog is nil unless a TelemetryPolicy makes the Gateway log all its requests and connections.
	AccessLog *traffic.AccessLog
}

// Account returns the service account of a Gateway's Envoys, in the Gateway's namespace. Only that identity gets
// the Gateway's configuration, and backends see it as their caller.
func Account(gateway string) string { return gateway + "-gateway" }

// Port has the listeners with one port number. They are all HTTP, all HTTPS or TLS, or a single one of TCP.
type Port struct {
	Number uint16
	// Listeners have different host names.
	Listeners []*Listener
	// Clients is nil unless clients are asked for a certificate.
	Clients *ClientValidation
}

// Protocol is that of a listener.
type Protocol string

// The protocols of listeners.
const (
	HTTP  Protocol = "HTTP"
	HTTPS Protocol = "HTTPS"
	TLS   Protocol = "TLS"
	TCP   Protocol = "TCP"
)

// Listener is a valid listener of a Gateway, or of one of its ListenerSets.
type Listener struct {
	// Name is NAME, or NAMESPACE/LISTENERSET/NAME.
	Name     string
	Protocol Protocol
	// Hostname may start with "*.". It is empty for all hosts.
	Hostname string
	// Certificates are empty unless the listener terminates TLS.
	Certificates []Certificate
	// Hosts are set for HTTP and HTTPS, in order of their names.
	Hosts []*Host
	// Streams are set for TLS, in order of their host names. A TCP listener has at most one.
	Streams []*Stream
}

// Host has the rules for the requests to one host name.
type Host struct {
	// Name is the listener's host name, or a narrower one. It is never one that another listener of the port
	// matches better, so it is unique on its port.
	Name string
	// Rules are in order of precedence, and end with those of the listener's less specific host names.
	Rules []*Rule
}

// Rule is one match of a rule of an HTTPRoute or a GRPCRoute.
type Rule struct {
	// Origin, Index and Name identify the rule as it was written. Index starts at zero.
	Origin traffic.Origin
	Index  int
	Name   string
	Match  traffic.Match
	// Action has the port of every backend. Import is true for a federated service, and false for a Service of
	// the gateway's own cluster.
	traffic.Action
	// CORS is nil without that filter.
	CORS *traffic.CORS
	// Policy combines the rule's own timeouts and retries with the traffic policies of the rule and the route.
	// The policy of each backend's service fills in the other sections.
	Policy traffic.Effective
	// Edge combines the edge policies of the Gateway, the route and the rule. It is nil without any.
	Edge *edgepolicy.Effective
	// Failure, if set, says why every request that matches is answered with status 500.
	Failure string
}

// Stream is a TLSRoute for one host name, or a TCPRoute.
type Stream struct {
	Origin traffic.Origin
	// Hostname is like [Host.Name].
	Hostname string
	// Backends are like those of a [Rule]. One with a problem closes its share of the connections.
	Backends []traffic.Backend
}

// Certificate names a key pair. A renewal changes only the result of [Directory.KeyPair], or the files.
type Certificate struct {
	// Secret is the Kubernetes Secret that has it. On plain machines, it names files on the gateway's machine; see [Node.Files].
	Secret traffic.Name
	// InFiles is true on plain machines.
	InFiles bool
}

// ClientValidation says which certificates of clients are accepted.
type ClientValidation struct {
	// Authorities are certificates in PEM.
	Authorities string
	// AuthoritiesIn replaces Authorities on plain machines. It names the file ca.crt in [Node.Files].
	AuthoritiesIn traffic.Name
	// Optional is true if clients without a valid certificate are accepted too.
	Optional bool
}

// BackendPort is a port of a backend.
type BackendPort struct {
	Service traffic.Name
	Import  bool
	Port    uint16
}

// BackendTLS is the effect of a BackendTLSPolicy.
type BackendTLS struct {
	// Hostname is sent as SNI. Without DNSNames and URIs, the server's certificate must have it.
	Hostname       string
	DNSNames, URIs []string
	// Authorities are certificates in PEM. Without them and AuthoritiesIn, those of the operating system apply.
	Authorities string
	// AuthoritiesIn replaces Authorities on plain machines. It names the file ca.crt in [Node.Files].
	AuthoritiesIn traffic.Name
	// Problem, if set, says why the policy is invalid. Requests to the port then fail, and never go in plaintext.
	Problem string
}
