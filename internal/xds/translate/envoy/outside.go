package envoy

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	caresv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/network/dns_resolver/cares/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/xds/translate"
)

// This file has what sidecars and egress gateways share for their connections to the outside.

// WithoutSearchDomains keeps a Service or a pod from answering for a public name.
func WithoutSearchDomains() *corev3.TypedExtensionConfig {
	config := &caresv3.CaresDnsResolverConfig{DnsResolverOptions: &corev3.DnsResolverOptions{NoDefaultSearchDomain: true}}
	return &corev3.TypedExtensionConfig{Name: "envoy.network.dns_resolver.cares", TypedConfig: translate.Pack(config)}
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
