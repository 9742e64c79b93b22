package envoy

import (
	"cmp"
	"net/netip"
	"slices"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/set_filter_state/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	internalv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/internal_upstream/v3"
	rawv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/raw_buffer/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// ServedPort is one entry of [Proxy.Serve]: an address at which Envoy accepts connections for
// a program that speaks no TLS.
//
// Without an mTLS policy, one listener passes connections to the program. With a policy, they
// pass through three listeners of the same Envoy:
//
//	server/ADDRESS          closes the connection at once while the program is down, so that
//	                        tcp health checks fail and callers try another endpoint
//	server/ADDRESS/tls      completes the handshake with any workload and records its SPIFFE ID
//	server/ADDRESS/callers  has one filter chain for each allowed caller and connects to the program
//
// Envoy closes the connections of a filter chain that changes or is removed. With a chain for
// each caller, a policy change affects only the callers whose access it changes. A chain reads
// HTTP only if the access policies restrict the requests of its callers.
//
// The bootstrap has three static clusters with the same names. The first leads to the program,
// and the others to the listener of their name.
type ServedPort struct {
	At netip.AddrPort
	// Program names the cluster that leads to the program, if that is not the port's own.
	Program string
}

// callerKey names the filter state that holds the caller's SPIFFE ID.
const callerKey = "federator.caller"

// The suffixes of the names of a port's inner listeners.
const TLSListenerSuffix, CallersListenerSuffix = "/tls", "/callers"

func (s ServedPort) name() string { return ir.ServerPrefix + s.At.String() }

func (s ServedPort) program() string { return cmp.Or(s.Program, s.name()) }

func (s ServedPort) tlsName() string { return s.name() + TLSListenerSuffix }

func (s ServedPort) callersName() string { return s.name() + CallersListenerSuffix }

// Listeners returns the port's listeners, the public one first.
//
// The name and the socket options of the public listener must be the same on every replica that
// an Envoy can reach, in every release. Envoy cannot bind the port again after a change of either.
func (s ServedPort) Listeners(secrets string, policy ServedPolicy, trustDomain string) []*translate.Resource {
	public := SocketListener(s.name(), s.At, nil)
	public.TcpKeepalive = TCPKeepalive()
	var inner []*translate.Resource
	if policy.Callers == nil {
		proxy := TCPProxy(s.name())
		public.FilterChains = translate.Chain(proxy, nil)
		filters := s.classFilters(policy.Table[0], policy, proxy)
		public.FilterChains[0].Filters = filters
		if observed := s.observe(policy.telemetry, filters, policy.Table[0]); observed != nil {
			AddPreferredChain(public, observed)
		}
	} else {
		public.FilterChains = translate.Chain(TCPProxy(s.tlsName()), nil)
		inner = []*translate.Resource{s.tlsListener(secrets, trustDomain, policy), s.callersListener(policy)}
	}
	policy.tap(public)
	return append([]*translate.Resource{translate.Encode(s.name(), public)}, inner...)
}

// TerminatingTLS is a filter chain that requires a certificate of one of the peers.
func TerminatingTLS(proxy *tcpv3.TcpProxy, secrets string, peers []string, preferredALPN ...string) []*listenerv3.FilterChain {
	common := CommonTLS(secrets, peers)
	common.AlpnProtocols = append(preferredALPN, "http/1.1", "h2") // gRPC demands h2, and offers nothing else
	return MutualTLSChain(proxy, common)
}

// MutualTLSChain is a filter chain that requires a client certificate, and resumes no session.
func MutualTLSChain(filter proto.Message, common *tlsv3.CommonTlsContext) []*listenerv3.FilterChain {
	chains := translate.Chain(filter, translate.OverTLS(&tlsv3.DownstreamTlsContext{
		CommonTlsContext: common, RequireClientCertificate: wrapperspb.Bool(true), DisableStatefulSessionResumption: true,
		SessionTicketKeysType: &tlsv3.DownstreamTlsContext_DisableStatelessSessionResumption{DisableStatelessSessionResumption: true},
	}))
	chains[0].TransportSocketConnectTimeout = durationpb.New(HandshakeTimeout)
	return chains
}

// tlsAddress is an abstract Unix socket, which carries only TLS. An internal listener does not
// work here: Envoy 1.40 takes the end of a TLS connection on it for a reset, and drops the data
// that it has not sent yet.
func (s ServedPort) tlsAddress() *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: "@federator/" + s.tlsName()}}}
}

func (s ServedPort) tlsListener(secrets, trustDomain string, policy ServedPolicy) *translate.Resource {
	proxy := TCPProxy(s.callersName())
	proxy.UpstreamConnectMode, proxy.MaxEarlyDataBytes = tcpv3.UpstreamConnectMode_ON_DOWNSTREAM_TLS_HANDSHAKE, wrapperspb.UInt32(InternalBufferKiB<<10)
	chains := TerminatingTLS(proxy, secrets, serverport.EveryWorkload(trustDomain))
	chains[0].Filters = slices.Insert(chains[0].Filters, 0, RecordCaller())
	l := &listenerv3.Listener{
		Name: s.tlsName(), Address: s.tlsAddress(), EnableReusePort: wrapperspb.Bool(false), FilterChains: chains,
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(InternalBufferKiB << 10),
	}
	if policy.tappedAs.IsValid() {
		l.ListenerFilters = []*listenerv3.ListenerFilter{TLSInspector()}
		l.ListenerFiltersTimeout = durationpb.New(HandshakeTimeout)
		CountPlaintext(l, formatLiteral(policy.tappedAs.String()), false)
	}
	return translate.Encode(s.tlsName(), l)
}

// RecordCaller passes the caller's SPIFFE ID and issuer to the next listener. They must be hashable:
// otherwise all callers share one connection pool, which keeps the first caller's value.
func RecordCaller() *listenerv3.Filter {
	return translate.NetworkFilter(callerKey, &setstatev3.Config{OnDownstreamTlsHandshake: callerState(peerCaller, peerIssuer)})
}

// NoCaller stands for the SPIFFE ID and the issuer of a caller that uses plaintext.
const NoCaller = "-"

// RecordNoCaller is [RecordCaller] for a plaintext connection.
func RecordNoCaller() *listenerv3.Filter {
	return translate.NetworkFilter(callerKey, &setstatev3.Config{OnNewConnection: callerState(NoCaller, NoCaller)})
}

func callerState(caller, issuer string) []*statev3.FilterStateValue {
	values := []*statev3.FilterStateValue{FilterState(callerKey, caller), FilterState(issuerKey, issuer)}
	for _, value := range values {
		value.FactoryKey, value.SharedWithUpstream = "envoy.hashable_string", statev3.FilterStateValue_ONCE
	}
	return values
}

// FilterState stores the expansion of a format string under a key.
func FilterState(key, format string) *statev3.FilterStateValue {
	text := translate.InlineText(format)
	return &statev3.FilterStateValue{
		Key: &statev3.FilterStateValue_ObjectKey{ObjectKey: key},
		Value: &statev3.FilterStateValue_FormatString{FormatString: &corev3.SubstitutionFormatString{
			Format: &corev3.SubstitutionFormatString_TextFormatSource{TextFormatSource: text},
		}},
	}
}

// callersListener is an internal listener, so no other process can connect to it. It has no
// default filter chain, so it closes the connections of other callers.
func (s ServedPort) callersListener(policy ServedPolicy) *translate.Resource {
	l := InternalListener(s.callersName(), nil)
	l.FilterChains, l.FilterChainMatcher = s.CallerChains("", policy)
	policy.tap(l)
	return translate.Encode(l.GetName(), l)
}

// CallerChains returns the filter chains of the callers that [RecordCaller] has recorded, and the matcher that selects
// among them. Their names start with a prefix.
func (s ServedPort) CallerChains(prefix string, policy ServedPolicy) (chains []*listenerv3.FilterChain, _ *xdsmatcherv3.Matcher) {
	var options []*xdsmatch.Option
	// In descending order an ID precedes the wildcards that include it. Its connections
	// therefore stay open when such a wildcard is removed.
	for i, class := range policy.Table {
		chains = append(chains, s.ClassChains(prefix+class.Caller+narrowings(policy.Table, i), class, policy)...)
		options = append(options, SelectChain(class.Caller, chains[len(chains)-1].GetName()))
	}
	return chains, xdsmatch.FirstOf(options, nil)
}

// ClassChains returns the filter chains of one class. New connections belong to the last one. The chains without a
// dry run and without telemetry stay, so that starting either closes no connection.
func (s ServedPort) ClassChains(name string, class access.Class, policy ServedPolicy) []*listenerv3.FilterChain {
	enforced := access.Class{Caller: class.Caller, Grant: class.Grant}
	chains := []*listenerv3.FilterChain{{Name: name, Filters: s.classFilters(enforced, policy, TCPProxy(s.program()))}}
	if class.DryRun != nil {
		name += " (dry run)"
		chains = append(chains, &listenerv3.FilterChain{Name: name, Filters: s.classFilters(class, policy, TCPProxy(s.program()))})
	}
	if filters := s.observe(policy.telemetry, chains[len(chains)-1].GetFilters(), class); filters != nil {
		chains = append(chains, &listenerv3.FilterChain{Name: name + " (observed)", Filters: filters})
	}
	return chains
}

// SelectChain matches a caller, which may end in *, and selects a filter chain.
func SelectChain(caller, chain string) *xdsmatch.Option {
	value := xdsmatch.Exact(caller)
	if prefix := translate.Matcher(caller).GetPrefix(); prefix != "" {
		value = xdsmatch.Prefix(prefix)
	}
	isCaller := xdsmatch.Value("caller", &inputsv3.FilterStateInput{Key: callerKey}, value)
	return &xdsmatch.Option{Predicate: isCaller, OnMatch: UseChain(chain)}
}

// UseChain selects a filter chain. Envoy closes the connection if the listener has none of that name.
func UseChain(name string) *xdsmatch.Choice {
	return xdsmatch.Action("chain", wrapperspb.String(name))
}

// Clusters returns the port's static clusters, for the bootstrap.
func (s ServedPort) Clusters(program netip.AddrPort) []*clusterv3.Cluster {
	toProgram := translate.StaticCluster(s.name(), program.String())
	LeadToProgram(toProgram)

	// The way to the TLS listener is open only while the program accepts connections.
	toTLS := ListenerCluster(s.tlsName(), &endpointv3.Endpoint{Address: s.tlsAddress(), HealthCheckConfig: &endpointv3.Endpoint_HealthCheckConfig{Address: ir.SocketAt(program)}})
	toTLS.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{}, UpdateMergeWindow: durationpb.New(0)}
	toTLS.HealthChecks = []*corev3.HealthCheck{{
		HealthChecker: &corev3.HealthCheck_TcpHealthCheck_{TcpHealthCheck: &corev3.HealthCheck_TcpHealthCheck{}},
		Timeout:       durationpb.New(translate.ConnectTimeout), HealthyThreshold: wrapperspb.UInt32(1), UnhealthyThreshold: wrapperspb.UInt32(1),
		Interval: durationpb.New(programCheckInterval), NoTrafficInterval: durationpb.New(programCheckInterval),
		UnhealthyInterval: durationpb.New(programRecheckInterval),
	}}
	return []*clusterv3.Cluster{toProgram, toTLS, CallersCluster(s.callersName())}
}

// LeadToProgram gives a cluster the settings for the connections to a local program.
func LeadToProgram(c *clusterv3.Cluster) {
	options := upstreamHTTP()
	options.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(programIdleTimeout)
	c.CircuitBreakers, c.TypedExtensionProtocolOptions = translate.NoBreakers(), HTTPProtocolOptions(options)
	c.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: TCPKeepalive()}
}

// CallersCluster is an [InternalCluster] that passes the filter state on.
func CallersCluster(listener string) *clusterv3.Cluster {
	c := InternalCluster(listener)
	plain := &corev3.TransportSocket{Name: "raw", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: translate.Pack(&rawv3.RawBuffer{})}}
	c.TransportSocket = &corev3.TransportSocket{
		Name: "internal", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: translate.Pack(&internalv3.InternalUpstreamTransport{TransportSocket: plain})},
	}
	return c
}

// InternalCluster leads to the internal listener of the same name.
func InternalCluster(listener string) *clusterv3.Cluster {
	name := &corev3.EnvoyInternalAddress_ServerListenerName{ServerListenerName: listener}
	address := &corev3.Address_EnvoyInternalAddress{EnvoyInternalAddress: &corev3.EnvoyInternalAddress{AddressNameSpecifier: name}}
	return ListenerCluster(listener, &endpointv3.Endpoint{Address: &corev3.Address{Address: address}})
}

// InternalListener returns a listener to which only its own Envoy can connect.
func InternalListener(name string, chains []*listenerv3.FilterChain) *listenerv3.Listener {
	return &listenerv3.Listener{
		Name:                          name,
		FilterChains:                  chains,
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(InternalBufferKiB << 10),
		ListenerSpecifier:             &listenerv3.Listener_InternalListener{InternalListener: &listenerv3.Listener_InternalListenerConfig{}},
	}
}

// ListenerCluster leads to a listener of the same Envoy.
func ListenerCluster(name string, listener *endpointv3.Endpoint) *clusterv3.Cluster {
	c := translate.StaticCluster(name)
	c.CircuitBreakers, c.PerConnectionBufferLimitBytes = translate.NoBreakers(), wrapperspb.UInt32(InternalBufferKiB<<10)
	c.LoadAssignment.Endpoints[0].LbEndpoints = []*endpointv3.LbEndpoint{{HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: listener}}}
	return c
}

// ServedPolicy is what Envoy enforces and records on one port.
type ServedPolicy struct {
	serverport.Policy
	// telemetry is nil if it records nothing.
	telemetry *serverTelemetry
	// limited is true if Envoy enforces rate limits, and regional if the replicas count some of them.
	limited, regional bool
	// tappedAs is the address of the port's endpoint, if the Envoy sends signals. Taps and refused plaintext callers have it.
	tappedAs netip.AddrPort
}
