package edgefilters

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	xffv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/xff/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
)

// This file has loadBalancer.trustedNetworks. The connections from those networks have filter chains of their own, so
// that any other peer is treated exactly as without a load balancer.

// earlierEntries is the format of X-Forwarded-For up to its last comma.
const earlierEntries = `%CEL('x-forwarded-for' in request.headers && request.headers['x-forwarded-for'].contains(',') ? ` +
	`re.extract(request.headers['x-forwarded-for'], r'^(\C*,)', r'\1') : '')%`

// TrustedPeers returns the networks whose connections need a [Manager] of their own.
func TrustedPeers(g *ingress.Gateway) []*corev3.CidrRange { return cidrRanges(g.Edge.TrustedNetworks) }

// skipTrustedProxies makes the last entry of X-Forwarded-For that is not in a trusted network the client, and removes all others.
func skipTrustedProxies(g *ingress.Gateway, m *hcmv3.HttpConnectionManager) {
	m.UseRemoteAddress = wrapperspb.Bool(false)
	m.OriginalIpDetectionExtensions = []*corev3.TypedExtensionConfig{translate.Extension("proxies", &xffv3.XffConfig{
		XffTrustedCidrs: &xffv3.XffTrustedCidrs{Cidrs: TrustedPeers(g)},
	})}
	nameClient := changeRequest(SetHeader("x-forwarded-for", clientAddress), SetHeader(externalAddressHeader, clientAddress))
	first := []*hcmv3.HttpFilter{translate.HTTPFilter("edge_proxies", nameClient), refuseUnreadable()}
	m.HttpFilters = slices.Concat(first, m.HttpFilters)
}
