package sidecarxds

import (
	"net/netip"
	"strconv"
	"strings"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	originaldstv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/original_dst/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/set_filter_state/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// refuse closes the connection, because no chain has that name.
func refuse() *xdsmatch.Choice { return envoy.UseChain("refused") }

// byPort chooses by the dialed port. There must be at least one.
func byPort(ports map[uint16]*xdsmatch.Choice, otherwise *xdsmatch.Choice) *xdsmatcherv3.Matcher {
	entries := map[string]*xdsmatch.Choice{}
	for port, c := range ports {
		entries[strconv.Itoa(int(port))] = c
	}
	return xdsmatch.ByValue("port", &inputsv3.DestinationPortInput{}, entries, otherwise)
}

// byALPN chooses by the first protocol that a TLS client offers.
func byALPN(protocol string, offered, otherwise *xdsmatch.Choice) *xdsmatcherv3.Matcher {
	entries := map[string]*xdsmatch.Choice{"'" + protocol + "'": offered} // Envoy quotes each one
	return xdsmatch.Tree(&xdsmatcherv3.Matcher_MatcherTree{
		Input:    xdsmatch.Extension("alpn", &inputsv3.ApplicationProtocolInput{}),
		TreeType: &xdsmatcherv3.Matcher_MatcherTree_PrefixMatchMap{PrefixMatchMap: &xdsmatcherv3.Matcher_MatcherTree_MatchMap{Map: entries}},
	}, otherwise)
}

// inNetworks is one entry of [byAddress].
func inNetworks(c *xdsmatch.Choice, networks ...netip.Prefix) *xdsmatcherv3.IPMatcher_IPRangeMatcher {
	entry := &xdsmatcherv3.IPMatcher_IPRangeMatcher{OnMatch: c}
	for _, n := range networks {
		entry.Ranges = append(entry.Ranges, &xdscorev3.CidrRange{AddressPrefix: n.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(n.Bits()))})
	}
	return entry
}

// byAddress chooses by the dialed address, the longest prefix first. There must be at least one entry.
func byAddress(entries []*xdsmatcherv3.IPMatcher_IPRangeMatcher, otherwise *xdsmatch.Choice) *xdsmatcherv3.Matcher {
	networks := xdsmatch.Extension("networks", &xdsmatcherv3.IPMatcher{RangeMatchers: entries})
	return xdsmatch.Tree(&xdsmatcherv3.Matcher_MatcherTree{
		Input:    xdsmatch.Extension("address", &inputsv3.DestinationIPInput{}),
		TreeType: &xdsmatcherv3.Matcher_MatcherTree_CustomMatch{CustomMatch: networks},
	}, otherwise)
}

// restoreDestination gives a connection the address that its client has dialed.
func restoreDestination() *listenerv3.ListenerFilter {
	return translate.ListenerFilter("original_dst", &originaldstv3.OriginalDst{})
}

// setState stores a value for each new connection.
func setState(value *statev3.FilterStateValue) *listenerv3.Filter {
	return translate.NetworkFilter("destination", &setstatev3.Config{OnNewConnection: []*statev3.FilterStateValue{value}})
}

// firstOf chooses by the first predicate that holds.
func firstOf(entries []*xdsmatch.Option, otherwise *xdsmatch.Choice) *xdsmatch.Choice {
	if len(entries) == 0 {
		return otherwise
	}
	return xdsmatch.Nested(xdsmatch.FirstOf(entries, otherwise))
}

// hasServerName holds for a TLS client that asks for a host. Envoy connects to the name that a wildcard has matched,
// so that must be nothing but a name.
func hasServerName(host string) *xdsmatch.Predicate {
	serverName := func(value *xdsmatcherv3.StringMatcher) *xdsmatch.Predicate {
		return xdsmatch.Value("sni", &inputsv3.ServerNameInput{}, value)
	}
	suffix, isWildcard := strings.CutPrefix(host, "*")
	if !isWildcard {
		return serverName(xdsmatch.Exact(host))
	}
	return xdsmatch.Both(serverName(xdsmatch.Suffix(suffix)), serverName(xdsmatch.Regex(`[-a-z0-9_.]+`)))
}
