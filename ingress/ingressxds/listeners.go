package ingressxds

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// The defaults for clients on the internet. docs/reference/ingress.md lists them.
const (
	handshakeTimeout      = 10 * time.Second
	requestHeadersTimeout = 30 * time.Second
	// requestIdleTimeout ends a request or a WebSocket on which neither side sends anything.
	requestIdleTimeout = 5 * time.Minute
	// connectionIdleTimeout is above the ten minutes for which some load balancers keep their connections.
	connectionIdleTimeout   = 11 * time.Minute
	streamIdleTimeout       = time.Hour
	bufferedResponseTimeout = 30 * time.Second

	maxHeaders, maxHeadersKiB = 256, 64
	maxConcurrentStreams      = 256
	// bufferBytes is what Envoy holds for a slow peer. It is also the largest request body that it can retry,
	// and the largest body that it can hold for a processor.
	bufferBytes           = 256 << 10
	connectionWindowBytes = 1 << 20
)

// listenerHeader has the host name of the listener whose certificate the client got; see [misdirected].
const listenerHeader = "x-federator-listener"

func portName(port *ingress.Port) string { return "port-" + strconv.Itoa(int(port.Number)) }

func speaksHTTP(l *ingress.Listener) bool {
	return l.Protocol == ingress.HTTP || l.Protocol == ingress.HTTPS
}

func (b *build) addPort(port *ingress.Port) {
	if len(port.Listeners) == 0 {
		return
	}
	l := b.emptyListener(port)
	var tables []string
	var manager *anypb.Any
	if slices.ContainsFunc(port.Listeners, speaksHTTP) {
		tables = []string{b.addRoutes(port)}
		manager = translate.Pack(b.httpManager(port, false))
	}
	switch first := port.Listeners[0]; first.Protocol {
	case ingress.HTTP:
		l.FilterChains = plainChains(manager)
	case ingress.TCP:
		l.FilterChains = b.streamChains(port, first, nil)
	default:
		l.ListenerFilters = []*listenerv3.ListenerFilter{envoy.TLSInspector()}
		for _, one := range port.Listeners {
			l.FilterChains = append(l.FilterChains, b.tlsChains(port, one, manager)...)
		}
	}
	if manager != nil {
		l.FilterChains = append(l.FilterChains, b.proxyChains(port)...)
	}
	edgefilters.Listener(b.gateway, l)
	r := translate.Encode(l.GetName(), l)
	r.Tables = tables
	// A ListenerSet may name a port that another program uses.
	r.Alone = !slices.ContainsFunc(port.Listeners, func(l *ingress.Listener) bool { return !strings.Contains(l.Name, "/") })
	b.add(item{translate.LDS, r})
}

func plainChains(manager *anypb.Any) []*listenerv3.FilterChain {
	return []*listenerv3.FilterChain{{Name: "http", Filters: httpFilters(manager)}}
}

// proxyChains returns the HTTP filter chains for the connections from the networks of trusted proxies.
func (b *build) proxyChains(port *ingress.Port) (chains []*listenerv3.FilterChain) {
	peers := edgefilters.TrustedPeers(b.gateway)
	if len(peers) == 0 {
		return nil
	}
	manager := translate.Pack(b.httpManager(port, true))
	for _, l := range port.Listeners {
		switch l.Protocol {
		case ingress.HTTP:
			chains = plainChains(manager)
		case ingress.HTTPS:
			chains = append(chains, b.tlsChains(port, l, manager)...)
		}
	}
	for _, chain := range chains {
		chain.Name += " from proxies"
		chain.FilterChainMatch = cmp.Or(chain.GetFilterChainMatch(), &listenerv3.FilterChainMatch{})
		chain.FilterChainMatch.SourcePrefixRanges = peers
	}
	return chains
}

func (b *build) emptyListener(port *ingress.Port) *listenerv3.Listener {
	l := envoy.SocketListener(portName(port), netip.AddrPortFrom(b.node.Listen[0], port.Number), nil)
	for _, a := range b.node.Listen[1:] {
		l.AdditionalAddresses = append(l.AdditionalAddresses, &listenerv3.AdditionalAddress{Address: ir.Socket(a.String(), port.Number)})
	}
	l.StatPrefix = portName(port)
	l.ListenerFiltersTimeout = durationpb.New(handshakeTimeout)
	l.PerConnectionBufferLimitBytes = wrapperspb.UInt32(bufferBytes)
	envoy.LimitAccepts(l)
	// The workers share one socket, and the first would otherwise accept most connections.
	l.ConnectionBalanceConfig = envoy.ExactBalance()
	return l
}

func httpFilters(manager *anypb.Any) []*listenerv3.Filter {
	return []*listenerv3.Filter{{Name: "http", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: manager}}}
}

// chainFor returns an empty filter chain for a server name, which may be empty or have a wildcard.
func chainFor(hostname string, tls *corev3.TransportSocket) *listenerv3.FilterChain {
	chain := &listenerv3.FilterChain{Name: domainOf(hostname), TransportSocket: tls}
	if hostname != "" {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: []string{hostname}}
	}
	if tls != nil {
		chain.TransportSocketConnectTimeout = durationpb.New(handshakeTimeout)
	}
	return chain
}

func domainOf(hostname string) string { return cmp.Or(hostname, "*") }

// tlsChains returns the filter chains of an HTTPS or a TLS listener. manager is that of the port.
func (b *build) tlsChains(port *ingress.Port, l *ingress.Listener, manager *anypb.Any) []*listenerv3.FilterChain {
	tls := b.downstreamTLS(port, l)
	switch {
	case tls == nil && (l.Protocol == ingress.HTTPS || len(l.Certificates) > 0):
		return []*listenerv3.FilterChain{chainFor(l.Hostname, nil)} // which closes its connections
	case l.Protocol == ingress.TLS:
		return b.streamChains(port, l, tls)
	}
	// Protobuf merges messages whose encodings are concatenated.
	own := translate.Pack(&hcmv3.HttpConnectionManager{EarlyHeaderMutationExtensions: setEarly(listenerHeader, domainOf(l.Hostname))})
	own.Value = slices.Concat(manager.GetValue(), own.GetValue())
	chain := chainFor(l.Hostname, tls)
	chain.Filters = httpFilters(own)
	return []*listenerv3.FilterChain{chain}
}

// httpManager is that of other clients, with limits, and without trust in the client's headers. fromProxy is
// true for the connections from the networks of trusted proxies.
func (b *build) httpManager(port *ingress.Port, fromProxy bool) *hcmv3.HttpConnectionManager {
	m := b.observer.ClientHTTPManager("")
	m.StatPrefix, m.RouteSpecifier = portName(port), tablesBy(tableHeader)
	router := m.GetHttpFilters()[len(m.GetHttpFilters())-1] // which depends on the gateway's region
	m.HttpFilters = slices.Clone(b.translator.filters)
	m.HttpFilters[len(m.HttpFilters)-1] = router

	m.RequestHeadersTimeout = durationpb.New(requestHeadersTimeout)
	m.StreamIdleTimeout = durationpb.New(requestIdleTimeout)
	m.MaxRequestHeadersKb = wrapperspb.UInt32(maxHeadersKiB)
	m.CommonHttpProtocolOptions = &corev3.HttpProtocolOptions{
		IdleTimeout:     durationpb.New(connectionIdleTimeout),
		MaxHeadersCount: wrapperspb.UInt32(maxHeaders),
		// Many frameworks read X_Forwarded_For as X-Forwarded-For.
		HeadersWithUnderscoresAction: corev3.HttpProtocolOptions_DROP_HEADER,
	}
	m.HttpProtocolOptions.HeaderKeyFormat = envoy.IngressHTTP1Options().GetHeaderKeyFormat()
	m.HttpProtocolOptions.AllowCustomMethods = false // Envoy's security releases do not cover them
	m.Http2ProtocolOptions = &corev3.Http2ProtocolOptions{
		MaxConcurrentStreams:                    wrapperspb.UInt32(maxConcurrentStreams),
		InitialStreamWindowSize:                 wrapperspb.UInt32(bufferBytes),
		InitialConnectionWindowSize:             wrapperspb.UInt32(connectionWindowBytes),
		OverrideStreamErrorOnInvalidHttpMessage: wrapperspb.Bool(true),
	}

	m.NormalizePath = wrapperspb.Bool(true)
	m.MergeSlashes = true
	m.PathWithEscapedSlashesAction = hcmv3.HttpConnectionManager_UNESCAPE_AND_REDIRECT

	m.UseRemoteAddress = wrapperspb.Bool(true)
	m.ForwardClientCertDetails = hcmv3.HttpConnectionManager_SANITIZE
	if port.Clients != nil && !port.Clients.Optional {
		m.ForwardClientCertDetails = hcmv3.HttpConnectionManager_SANITIZE_SET
		m.SetCurrentClientCertDetails = &hcmv3.HttpConnectionManager_SetCurrentClientCertDetails{Subject: wrapperspb.Bool(true), Uri: true, Dns: true}
	}
	edgefilters.Manager(b.gateway, fromProxy, m)
	b.observer.LogGatewayRequests(m, b.gateway.Name, b.gateway.AccessLog)
	b.observer.CountGatewayRequests(m)
	edgefilters.Upgrades(b.gateway, m)

	m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions, setEarly(tableHeader, portName(port))...)
	return m
}

// httpFilterChain is the same for all Gateways. CORS comes before authentication, because a browser's preflight
// request has no credentials.
func httpFilterChain() []*hcmv3.HttpFilter {
	return slices.Concat(tableFilters(), corsFilters(), edgefilters.Filters(), envoy.Observer{}.ClientHTTPManager("").GetHttpFilters())
}

// setEarly sets a header before Envoy selects the route.
func setEarly(name, value string) []*corev3.TypedExtensionConfig {
	mutations := []*mutationv3.HeaderMutation{edgefilters.SetHeader(name, value)}
	return []*corev3.TypedExtensionConfig{translate.Extension("headers", &earlyv3.HeaderMutation{Mutations: mutations})}
}
