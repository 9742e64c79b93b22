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
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// A choice is a filter chain, or a matcher that selects one. If a nested matcher selects nothing, Envoy goes on
// with the next entry of the outer one.
type choice = xdsmatcherv3.Matcher_OnMatch

// refuse closes the connection, because no chain has that name.
func refuse() *choice { return envoy.UseChain("refused") }

func nested(m *xdsmatcherv3.Matcher) *choice {
	return &choice{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Matcher{Matcher: m}}
}

func extension(name string, config proto.Message) *xdscorev3.TypedExtensionConfig {
	return &xdscorev3.TypedExtensionConfig{Name: name, TypedConfig: translate.Pack(config)}
}

func tree(t *xdsmatcherv3.Matcher_MatcherTree, otherwise *choice) *xdsmatcherv3.Matcher {
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherTree_{MatcherTree: t}, OnNoMatch: otherwise}
}

// byPort chooses by the dialed port. There must be at least one.
func byPort(ports map[uint16]*choice, otherwise *choice) *xdsmatcherv3.Matcher {
	entries := map[string]*choice{}
	for port, c := range ports {
		entries[strconv.Itoa(int(port))] = c
	}
	return tree(&xdsmatcherv3.Matcher_MatcherTree{
		Input:    extension("port", &inputsv3.DestinationPortInput{}),
		TreeType: &xdsmatcherv3.Matcher_MatcherTree_ExactMatchMap{ExactMatchMap: &xdsmatcherv3.Matcher_MatcherTree_MatchMap{Map: entries}},
	}, otherwise)
}

// byALPN chooses by the first protocol that a TLS client offers.
func byALPN(protocol string, offered, otherwise *choice) *xdsmatcherv3.Matcher {
	entries := map[string]*choice{"'" + protocol + "'": offered} // Envoy quotes each one
	return tree(&xdsmatcherv3.Matcher_MatcherTree{
		Input:    extension("alpn", &inputsv3.ApplicationProtocolInput{}),
		TreeType: &xdsmatcherv3.Matcher_MatcherTree_PrefixMatchMap{PrefixMatchMap: &xdsmatcherv3.Matcher_MatcherTree_MatchMap{Map: entries}},
	}, otherwise)
}

// inNetworks is one entry of [byAddress].
func inNetworks(c *choice, networks ...netip.Prefix) *xdsmatcherv3.IPMatcher_IPRangeMatcher {
	entry := &xdsmatcherv3.IPMatcher_IPRangeMatcher{OnMatch: c}
	for _, n := range networks {
		entry.Ranges = append(entry.Ranges, &xdscorev3.CidrRange{AddressPrefix: n.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(n.Bits()))})
	}
	return entry
}

// byAddress chooses by the dialed address, the longest prefix first. There must be at least one entry.
func byAddress(entries []*xdsmatcherv3.IPMatcher_IPRangeMatcher, otherwise *choice) *xdsmatcherv3.Matcher {
	return tree(&xdsmatcherv3.Matcher_MatcherTree{
		Input:    extension("address", &inputsv3.DestinationIPInput{}),
		TreeType: &xdsmatcherv3.Matcher_MatcherTree_CustomMatch{CustomMatch: extension("networks", &xdsmatcherv3.IPMatcher{RangeMatchers: entries})},
	}, otherwise)
}

func listenerFilter(name string, config proto.Message) *listenerv3.ListenerFilter {
	return &listenerv3.ListenerFilter{Name: name, ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: translate.Pack(config)}}
}

// restoreDestination gives a connection the address that its client has dialed.
func restoreDestination() *listenerv3.ListenerFilter {
	return listenerFilter("original_dst", &originaldstv3.OriginalDst{})
}

// setState stores a value for each new connection.
func setState(value *statev3.FilterStateValue) *listenerv3.Filter {
	config := &setstatev3.Config{OnNewConnection: []*statev3.FilterStateValue{value}}
	return &listenerv3.Filter{Name: "destination", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: translate.Pack(config)}}
}

type predicate = xdsmatcherv3.Matcher_MatcherList_Predicate

// An option is a choice with the predicate that selects it.
type option = xdsmatcherv3.Matcher_MatcherList_FieldMatcher

// firstOf chooses by the first predicate that holds.
func firstOf(entries []*option, otherwise *choice) *choice {
	if len(entries) == 0 {
		return otherwise
	}
	list := &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: entries}}
	return nested(&xdsmatcherv3.Matcher{MatcherType: list, OnNoMatch: otherwise})
}

func matches(name string, input proto.Message, value *xdsmatcherv3.StringMatcher) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
		SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input:   extension(name, input),
			Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{ValueMatch: value},
		},
	}}
}

func exactly(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: text}}
}

func startsWith(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Prefix{Prefix: text}}
}

// hasServerName holds for a TLS client that asks for a host. Envoy connects to the name that a wildcard has matched,
// so that must be nothing but a name.
func hasServerName(host string) *predicate {
	serverName := func(value *xdsmatcherv3.StringMatcher) *predicate {
		return matches("sni", &inputsv3.ServerNameInput{}, value)
	}
	suffix, isWildcard := strings.CutPrefix(host, "*")
	if !isWildcard {
		return serverName(exactly(host))
	}
	plain := &xdsmatcherv3.RegexMatcher{
		Regex:      `[-a-z0-9_.]+`,
		EngineType: &xdsmatcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &xdsmatcherv3.RegexMatcher_GoogleRE2{}},
	}
	both := &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: []*predicate{
		serverName(&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Suffix{Suffix: suffix}}),
		serverName(&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_SafeRegex{SafeRegex: plain}}),
	}}
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{AndMatcher: both}}
}
