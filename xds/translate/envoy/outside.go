package envoy

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	caresv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/network/dns_resolver/cares/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/translate"
)

// This file has what sidecars and egress gateways share for their connections to the outside.

// WithoutSearchDomains keeps a Service or a pod from answering for a public name.
func WithoutSearchDomains() *corev3.TypedExtensionConfig {
	config := &caresv3.CaresDnsResolverConfig{DnsResolverOptions: &corev3.DnsResolverOptions{NoDefaultSearchDomain: true}}
	return translate.Extension("envoy.network.dns_resolver.cares", config)
}

// OutsideKeepalive replaces the program's own probes, which end at its sidecar. These keep the connection alive in NAT gateways
// instead, and give up after about as long as Linux retransmits data.
func OutsideKeepalive() *corev3.TcpKeepalive {
	return &corev3.TcpKeepalive{
		KeepaliveTime:     wrapperspb.UInt32(45), // Linux tracks a half-closed connection for a minute
		KeepaliveInterval: wrapperspb.UInt32(45),
		KeepaliveProbes:   wrapperspb.UInt32(19),
	}
}

// tunnelAge is shorter than the time for which an egress gateway drains.
const tunnelAge = 10 * time.Second

// LimitTunnelAge replaces the HTTP connections of a cluster that leads through an egress gateway. Under load they would otherwise
// stay with a gateway that drains, or in another region after a failover.
func LimitTunnelAge(c *clusterv3.Cluster) {
	changeHTTPOptions(c, func(o *corev3.HttpProtocolOptions) { o.MaxConnectionDuration = durationpb.New(tunnelAge) })
}

// CountTunnels counts the tunnels that a proxy opens, for the gateway that is their target. Their failures count only for the
// service behind it, because a sidecar cannot tell which of the two has failed.
func (a Observer) CountTunnels(proxy *tcpv3.TcpProxy, target string) {
	if a.Signals {
		opened := len(proxy.GetAccessLog()) // the first log that is added
		a.CountConnections(proxy, target, false)
		proxy.AccessLog = proxy.GetAccessLog()[:opened+1]
	}
}

// PublicTLS verifies a server outside the federation against authorities in PEM, or if there are none, against a file of roots.
func PublicTLS(host string, name *matcherv3.StringMatcher, authorities, systemRoots string) *tlsv3.UpstreamTlsContext {
	validation := &tlsv3.CertificateValidationContext{
		TrustedCa:                 translate.InFile(systemRoots),
		MatchTypedSubjectAltNames: []*tlsv3.SubjectAltNameMatcher{{SanType: tlsv3.SubjectAltNameMatcher_DNS, Matcher: name}},
	}
	if authorities != "" {
		validation.TrustedCa = translate.InlineText(authorities)
	}
	return &tlsv3.UpstreamTlsContext{Sni: host, CommonTlsContext: &tlsv3.CommonTlsContext{
		TlsParams:             &tlsv3.TlsParameters{TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3},
		ValidationContextType: &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: validation},
	}}
}
