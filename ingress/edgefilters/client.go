package edgefilters

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	celv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	filterstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	proxyprotocolv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/proxy_protocol/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	networkstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/set_filter_state/v3"
	earlyheadersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file decides who the client is, and what the backend is told about it.
//
// Envoy takes ::ffff:192.0.2.1 for an IPv6 address, and uses the load balancer's own address if it cannot read the
// client's. So the listener first rewrites X-Forwarded-For, which then starts with the client's plain address. Address
// lists, rate limits, logs and backends all get that address.

const (
	// clientHeader has that X-Forwarded-For, or unnamed. It is absent without a load balancer.
	clientHeader = ownPrefix + "client"
	// unnamed marks a request for which the load balancer has named no client, such as its health check.
	unnamed = "none"
	// schemeHeader keeps the load balancer's X-Forwarded-Proto while the other forwarding headers are removed.
	schemeHeader = ownPrefix + "scheme"
	ownPrefix    = "x-federator-"

	// clientState has the plain address that the PROXY protocol has named. It is empty if that has named none.
	clientState = "federator.client"
	// unknownClient is the name of the refusal of a request whose client's address is not known.
	unknownClient = "unknown-client"
	clientFilter  = "edge_client"

	// externalAddressHeader has the address that Envoy takes for the client's, and clientAddress is its format.
	externalAddressHeader = "x-envoy-external-address"
	clientAddress         = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"
	// clientPort is the format of the port in the client's URL, which is not the listener's behind a load balancer.
	clientPort = `%CEL(request.host.matches(r':[0-9]+$') ? re.extract(request.host, r':([0-9]+)$', r'\1') : ` +
		`request.headers['x-forwarded-proto'] == 'https' ? '443' : '80')%`
)

// InternalHeaders returns the headers by which the filters talk to each other. No backend may get them.
func InternalHeaders() []string { return []string{clientHeader, listsHeader} }

// Listener makes a listener expect the PROXY protocol if the Gateway's policy says so. It must have its filter chains.
func Listener(g *ingress.Gateway, l *listenerv3.Listener) {
	if !g.Edge.ProxyProtocol {
		return
	}
	l.ListenerFilters = slices.Insert(l.ListenerFilters, 0, translate.ListenerFilter("proxy_protocol", &proxyprotocolv3.ProxyProtocol{}))
	findClient := translate.NetworkFilter(clientFilter, clientOfConnection())
	for _, chain := range l.GetFilterChains() {
		if len(chain.GetFilters()) > 0 {
			chain.Filters = slices.Insert(chain.Filters, 0, findClient)
		}
	}
}

// clientOfConnection sets [clientState]. After the commands UNKNOWN and LOCAL, Envoy keeps the address of its peer.
func clientOfConnection() *networkstatev3.Config {
	set := func(key, format string) *filterstatev3.FilterStateValue {
		value := envoy.FilterState(key, format)
		value.FactoryKey = "envoy.string"
		return value
	}
	// CEL gets these values as bytes, which it cannot search.
	return &networkstatev3.Config{OnNewConnection: []*filterstatev3.FilterStateValue{
		set("federator.peer", "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS%"),
		set("federator.named", "%DOWNSTREAM_REMOTE_ADDRESS%"),
		set("federator.ip", "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"),
		set(clientState, `%CEL(filter_state['federator.named'] == filter_state['federator.peer'] ? '' : `+
			`source.address.startsWith('[::ffff:') ? re.extract(source.address, '::ffff:([0-9.]+)', r'\1') : `+
			`filter_state['federator.ip'])%`),
	}}
}

// trustedEntries returns the format of the entries of X-Forwarded-For that some trusted hops have written, the first of
// them without a port, brackets or ::ffff:. It is empty without that header.
//
// Envoy compiles the expression of re.extract for each call, so the usual form does without it. The expressions name
// only ASCII characters, which keeps them within Envoy's limit of 100 instructions, also for eight hops.
func trustedEntries(hops uint32) string {
	const (
		header = "request.headers['x-forwarded-for']"
		entry  = `[!-+.-~-]+`
		mapped = `::[Ff]{4}:`
		port   = `(?::[0-9]+)?`
	)
	later := fmt.Sprintf(`(?:,[ -+.-~-]+){%d}`, hops-1)
	usual := `^(?:[0-9.]+|[23][0-9a-f]{3}:[0-9a-f:]+)` + later + `$`
	enough := `(?:^|,) *` + entry + ` *` + later + `$`
	forms := `(?:` + mapped + `)?([0-9.]+)` + port + `|\[(?:` + mapped + `([0-9.]+)|([0-9A-Fa-f:]+))\]` + port + `|(` + entry + `)`
	return fmt.Sprintf(`%%CEL(!('x-forwarded-for' in request.headers) ? '' : %[1]s.matches(r'%s') ? %[1]s : `+
		`%[1]s.matches(r'%[3]s') ? re.extract(%[1]s, r'(?:^|,) *(?:%[4]s) *(%[5]s)$', r'\1\2\3\4\5') : 'unreadable')%%`,
		header, usual, enough, forms, later)
}

// Manager removes the headers that only the gateway may set, and makes Envoy find the client behind a load balancer.
// The manager must have its filters. fromProxy is true if it gets only the connections of [TrustedPeers].
func Manager(g *ingress.Gateway, fromProxy bool, m *hcmv3.HttpConnectionManager) {
	preserve(g.Edge.Preserve, m)
	if m.LocalReplyConfig == nil {
		m.LocalReplyConfig = &hcmv3.LocalReplyConfig{}
	}
	m.LocalReplyConfig.Mappers = append(m.LocalReplyConfig.Mappers, failDenialWithSuccess())
	// A mutation whose value is empty does nothing.
	var before, after []*mutationv3.HeaderMutation
	switch {
	case g.Edge.TrustedHops > 0:
		m.XffNumTrustedHops = g.Edge.TrustedHops
		m.HttpFilters = slices.Concat([]*hcmv3.HttpFilter{refuseUnreadable()}, m.HttpFilters)
		before = append(before, SetHeader(clientHeader, trustedEntries(g.Edge.TrustedHops)))
	case fromProxy:
		skipTrustedProxies(g, m)
		before = append(before, SetHeader(clientHeader, earlierEntries+trustedEntries(1)))
	case g.Edge.ProxyProtocol:
		m.XffNumTrustedHops = 1
		m.SkipXffAppend = true
		before = append(before, SetHeader(clientHeader, "%FILTER_STATE("+clientState+":PLAIN)%"))
	}
	if g.Edge.TrustedHops > 0 || fromProxy {
		before = append(before, SetHeader(schemeHeader, "%REQ(x-forwarded-proto)%"))
		after = append(after, SetHeader("x-forwarded-proto", "%REQ("+schemeHeader+")%"), removal(schemeHeader))
	}
	if m.GetXffNumTrustedHops() > 0 || fromProxy {
		otherwise := SetHeader(clientHeader, unnamed)
		otherwise.GetAppend().AppendAction = corev3.HeaderValueOption_ADD_IF_ABSENT
		after = append(after, SetHeader("x-forwarded-for", "%REQ("+clientHeader+")%"), otherwise)
		m.LocalReplyConfig.Mappers = append(m.LocalReplyConfig.Mappers, explainUnknownClient())
	}
	mutations := []*mutationv3.HeaderMutation{removalOfAll(append(traffic.ForgeableHeaders(), ownPrefix+"*"))}
	if len(before) > 0 {
		mutations = append([]*mutationv3.HeaderMutation{removal(ownPrefix + "*")}, before...)
		mutations = append(mutations, removalOfAll(traffic.ForgeableHeaders()))
	}
	if g.Edge.Preserve.HeadersWithUnderscores {
		protected := append(traffic.ForgeableHeaders(), ownPrefix+"*", "content-length", "transfer-encoding")
		mutations = append(mutations, aliasRemovals(protected)...)
	}
	m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions,
		translate.Extension("client", &earlyheadersv3.HeaderMutation{Mutations: append(mutations, after...)}))
}

// refuseUnreadable refuses a request if Envoy has not taken a plain address from its X-Forwarded-For. Only an address
// from that header has the port 0.
func refuseUnreadable() *hcmv3.HttpFilter {
	mapped := xdsmatch.Prefix("::ffff:")
	return translate.HTTPFilter(clientFilter, &rbacfilterv3.RBAC{Matcher: allowUnless(
		allow(headerHas(clientHeader, xdsmatch.Exact(unnamed))),
		deny(unknownClient, xdsmatch.Not(valueHas(&inputsv3.SourcePortInput{}, xdsmatch.Exact("0")))),
		deny(unknownClient, headerHas(externalAddressHeader, mapped)),
		deny(unknownClient, headerHas(externalAddressHeader, xdsmatch.Contains("%"))),
	)})
}

// explainUnknownClient replaces the status and the text of the refusal [unknownClient].
func explainUnknownClient() *hcmv3.ResponseMapper {
	return &hcmv3.ResponseMapper{
		Filter:     answersWith("response.code_details == 'rbac_access_denied_matched_policy[" + unknownClient + "]'"),
		StatusCode: wrapperspb.UInt32(http.StatusBadRequest),
		Body:       translate.InlineText("federator: the load balancer has not named a valid address of the client\n"),
	}
}

// answersWith selects Envoy's own answers by an expression of CEL.
func answersWith(expression string) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ExtensionFilter{
		ExtensionFilter: &accesslogv3.ExtensionFilter{
			Name:       "cel",
			ConfigType: &accesslogv3.ExtensionFilter_TypedConfig{TypedConfig: translate.Pack(&celv3.ExpressionFilter{Expression: expression})},
		},
	}}
}

// forwardingHeaders sets the headers from which backends that were written for nginx read the original request.
func forwardingHeaders() []*mutationv3.HeaderMutation {
	return []*mutationv3.HeaderMutation{
		SetHeader("x-forwarded-host", "%REQ(:authority)%"),
		SetHeader("x-forwarded-port", clientPort),
		SetHeader("x-real-ip", clientAddress),
	}
}

// SetHeader returns the mutation that gives a header a value, which is a format of Envoy.
func SetHeader(name, format string) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: envoy.SetHeader(name, format)}}
}

// removal removes a header. A star at the end of the name stands for any text.
func removal(name string) *mutationv3.HeaderMutation {
	if !strings.HasSuffix(name, "*") {
		return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}}
	}
	match := &mutationv3.HeaderMutation_RemoveOnMatch{KeyMatcher: translate.Matcher(name)}
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_RemoveOnMatch_{RemoveOnMatch: match}}
}

// removalOfAll is a [removal] for each of some names. Envoy then looks at each header of a request only once.
//
// The names are sorted because RE2 merges the common prefixes only of adjacent alternatives. It can then match in one pass,
// which is faster.
func removalOfAll(names []string) *mutationv3.HeaderMutation {
	var patterns []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		patterns = append(patterns, strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, `\C*`))
	}
	return removalByRegex(strings.Join(patterns, "|"))
}
