package envoy

import (
	"net/netip"
	"path"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	inspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	hostsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	prioritiesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// HTTPName names Envoy's HTTP listener and its routes.
const HTTPName = "services"

func HTTPProtocolOptions(o *httpv3.HttpProtocolOptions) map[string]*anypb.Any {
	return map[string]*anypb.Any{string(o.ProtoReflect().Descriptor().FullName()): translate.Pack(o)}
}

// ClientTLS resumes no session, which would outlive a certificate.
func ClientTLS(secrets string, servers []string) *corev3.TransportSocket {
	return translate.OverTLS(&tlsv3.UpstreamTlsContext{CommonTlsContext: CommonTLS(secrets, servers), MaxSessionKeys: wrapperspb.UInt32(0)})
}

// CommonTLS presents the SVID and accepts the given peers. Envoy reloads only files that an SDS
// resource refers to. Those resources are in the directory secrets.
func CommonTLS(secrets string, peers []string) *tlsv3.CommonTlsContext {
	return &tlsv3.CommonTlsContext{
		TlsParams:                      &tlsv3.TlsParameters{TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3},
		TlsCertificateSdsSecretConfigs: []*tlsv3.SdsSecretConfig{SecretIn(secrets, SVIDSecret)},
		ValidationContextType: &tlsv3.CommonTlsContext_CombinedValidationContext{CombinedValidationContext: &tlsv3.CommonTlsContext_CombinedCertificateValidationContext{
			DefaultValidationContext: translate.SANValidation(peers), ValidationContextSdsSecretConfig: SecretIn(secrets, BundleSecret),
		}},
	}
}

// SecretIn refers to a secret in the directory of Envoy's SDS files.
func SecretIn(dir, name string) *tlsv3.SdsSecretConfig {
	file := &corev3.ConfigSource_PathConfigSource{PathConfigSource: &corev3.PathConfigSource{Path: path.Join(dir, SecretFile(name))}}
	return &tlsv3.SdsSecretConfig{Name: name, SdsConfig: &corev3.ConfigSource{ConfigSourceSpecifier: file}}
}

// SocketListener does not share its port: a second Envoy there would get half of the
// connections, under another identity. Envoy therefore rejects an update that changes the
// socket options of a listener.
func SocketListener(name string, at netip.AddrPort, chains []*listenerv3.FilterChain) *listenerv3.Listener {
	return &listenerv3.Listener{Name: name, Address: ir.SocketAt(at), EnableReusePort: wrapperspb.Bool(false), FilterChains: chains}
}

// WildcardListener is a [SocketListener] on every address of the families of some addresses.
func WildcardListener(name string, families []netip.Addr, port uint16, chains []*listenerv3.FilterChain) *listenerv3.Listener {
	wildcard := func(a netip.Addr) netip.AddrPort {
		if a.Is4() {
			return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
		}
		return netip.AddrPortFrom(netip.IPv6Unspecified(), port)
	}
	l := SocketListener(name, wildcard(families[0]), chains)
	for _, a := range families[1:] {
		l.AdditionalAddresses = append(l.AdditionalAddresses, &listenerv3.AdditionalAddress{Address: ir.SocketAt(wildcard(a))})
	}
	return l
}

func envoyListener(name string, at netip.AddrPort, chains []*listenerv3.FilterChain) *translate.Resource {
	return translate.Encode(name, SocketListener(name, at, chains))
}

func (a *instance) httpListener() *translate.Resource {
	m := a.observer().ClientHTTPManager(HTTPName)
	a.observer().CountRequests(m, TargetOfHost)
	a.observer().countUnknownHosts(m)
	return envoyListener(HTTPName, a.proxy.Listen, translate.Chain(m, nil))
}

// ClientHTTPManager accepts the requests of programs to any service.
func (a Observer) ClientHTTPManager(routes string) *hcmv3.HttpConnectionManager {
	m := transparentHTTPManager(HTTPName)
	m.RouteSpecifier = translate.RoutesByName(routes)
	m.HttpFilters = append(envoyClientFilters(), retryResets(), readCause())
	m.HttpFilters = append(m.HttpFilters, a.clientRouter()...)
	m.StripTrailingHostDot = true
	m.GenerateRequestId = wrapperspb.Bool(IsObserved(routes)) // it joins the access logs of client and server
	return m
}

// TCPProxy keeps idle connections open. When its filter chain is replaced, it closes a connection
// at the next read or write, and Envoy closes the rest after the drain time.
func TCPProxy(cluster string) *tcpv3.TcpProxy {
	return &tcpv3.TcpProxy{
		StatPrefix: cluster, ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: cluster}, MaxConnectAttempts: wrapperspb.UInt32(connectAttempts),
		IdleTimeout: durationpb.New(0), CheckDrainClose: wrapperspb.Bool(true),
	}
}

// nextPriorityAfter moves the retries of a request to the next priority after some attempts.
func nextPriorityAfter(attempts int32) *routev3.RetryPolicy_RetryPriority {
	config := translate.Pack(&prioritiesv3.PreviousPrioritiesConfig{UpdateFrequency: attempts})
	return &routev3.RetryPolicy_RetryPriority{Name: "priorities", ConfigType: &routev3.RetryPolicy_RetryPriority_TypedConfig{TypedConfig: config}}
}

// RetryUnsent retries a request at the next priority if no server has received it, as gRPC does. The
// filter of [retryResets] adds the resets of idempotent requests.
func RetryUnsent() *routev3.RetryPolicy {
	return &routev3.RetryPolicy{
		RetryOn: "connect-failure,refused-stream,reset-before-request", NumRetries: wrapperspb.UInt32(connectAttempts - 1),
		RetryPriority: nextPriorityAfter(1),
		RetryHostPredicate: []*routev3.RetryPolicy_RetryHostPredicate{{
			Name: "hosts", ConfigType: &routev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: translate.Pack(&hostsv3.PreviousHostsPredicate{})},
		}},
		HostSelectionRetryMaxAttempts: connectAttempts,
	}
}

// drainOnRevocation makes Envoy drain the connections of a listener when an entry leaves the
// allowed list. Envoy drains a filter chain whose name changes.
func drainOnRevocation(r *translate.Resource, allowed []string) *translate.Resource {
	r.Revocable = &translate.Revocable{Allowed: allowed, Build: func(revocations int) *listenerv3.Listener {
		var listener listenerv3.Listener
		_ = r.Body.UnmarshalTo(&listener) // it was encoded from one
		for _, chain := range listener.GetFilterChains() {
			chain.Name += "-" + strconv.Itoa(revocations)
		}
		return &listener
	}}
	return r
}

func TLSInspector() *listenerv3.ListenerFilter {
	return translate.ListenerFilter("tls_inspector", &inspectorv3.TlsInspector{})
}

// ExactBalance gives each worker thread the same number of a listener's connections.
func ExactBalance() *listenerv3.Listener_ConnectionBalanceConfig {
	return &listenerv3.Listener_ConnectionBalanceConfig{BalanceType: &listenerv3.Listener_ConnectionBalanceConfig_ExactBalance_{
		ExactBalance: &listenerv3.Listener_ConnectionBalanceConfig_ExactBalance{},
	}}
}
