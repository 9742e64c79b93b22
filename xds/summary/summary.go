package summary

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Summary describes one resource in a line.
type Summary struct {
	Type   string `json:"type"` // listener, routes, cluster or endpoints
	Name   string `json:"name"`
	TLS    string `json:"tls,omitempty"` // mtls or plaintext, if the resource decides that
	Detail string `json:"detail,omitempty"`
}

// summaryItems is how many items of a list a summary names.
const summaryItems = 4

// Summarize describes a resource that is written in Envoy's JSON, as [xds.Server.Configs] yields it.
func Summarize(text string) (Summary, error) {
	var body anypb.Any
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(text), &body); err != nil {
		return Summary{}, fmt.Errorf("read an xDS resource: %w", err)
	}
	switch m, _ := body.UnmarshalNew(); m := m.(type) {
	case *listenerv3.Listener:
		return summarizeListener(m), nil
	case *routev3.RouteConfiguration:
		return Summary{Type: "routes", Name: m.GetName(), Detail: summarizeRoutes(m)}, nil
	case *clusterv3.Cluster:
		var context tlsv3.UpstreamTlsContext
		secure := m.GetTransportSocket().GetTypedConfig().UnmarshalTo(&context) == nil
		return Summary{"cluster", m.GetName(), translate.TLSMode(secure), labelled("servers", acceptedBy(context.GetCommonTlsContext()))}, nil
	case *endpointv3.ClusterLoadAssignment:
		return Summary{Type: "endpoints", Name: m.GetClusterName(), Detail: summarizeEndpoints(m)}, nil
	}
	return Summary{}, fmt.Errorf("read an xDS resource: unknown type %q", body.GetTypeUrl())
}

func summarizeListener(l *listenerv3.Listener) Summary {
	if detail := summarizeMTLSPort(l); detail != "" {
		return Summary{"listener", l.GetName(), translate.TLSMode(true), detail}
	}
	out := Summary{Type: "listener", Name: l.GetName()}
	filters := []*anypb.Any{l.GetApiListener().GetApiListener()}
	var details []string
	for _, chain := range l.GetFilterChains() {
		var context tlsv3.DownstreamTlsContext
		out.TLS = translate.TLSMode(chain.GetTransportSocket().GetTypedConfig().UnmarshalTo(&context) == nil)
		details = append(details, labelled("callers", acceptedBy(context.GetCommonTlsContext())))
		for _, filter := range chain.GetFilters() {
			filters = append(filters, filter.GetTypedConfig())
		}
	}
	for _, filter := range filters {
		switch m, _ := filter.UnmarshalNew(); m := m.(type) {
		case *tcpv3.TcpProxy:
			details = append(details, "cluster "+m.GetCluster())
		case *hcmv3.HttpConnectionManager:
			if m.GetRds() != nil {
				details = append(details, "routes "+m.GetRds().GetRouteConfigName())
			}
			details = append(details, summarizeRoutes(m.GetRouteConfig()))
		}
	}
	if l.GetAddress() != nil && !strings.Contains(l.GetName(), "/") {
		details = append(details, "address "+hostPort(l.GetAddress()))
	}
	out.Detail = joinDetails(details...)
	return out
}

// summarizeMTLSPort describes one of the three listeners of a [envoy.ServedPort] with mTLS, and returns
// "" for any other listener. The three enforce the policy together: the one that terminates TLS
// accepts every workload, and only the last one knows the allowed callers.
func summarizeMTLSPort(l *listenerv3.Listener) string {
	var proxy tcpv3.TcpProxy
	var callers []string
	for _, chain := range l.GetFilterChains() {
		if caller, _, _ := strings.Cut(chain.GetName(), " "); len(chain.GetFilters()) > 0 && !slices.Contains(callers, caller) {
			callers = append(callers, caller)
		}
		for _, filter := range chain.GetFilters() {
			_ = filter.GetTypedConfig().UnmarshalTo(&proxy) // other filters leave it unchanged
		}
	}
	switch next := proxy.GetCluster(); {
	case !strings.HasPrefix(l.GetName(), ir.ServerPrefix):
	case strings.HasSuffix(l.GetName(), envoy.CallersListenerSuffix):
		slices.Sort(callers)
		return joinDetails(labelled("callers", callers), "cluster "+strings.TrimSuffix(l.GetName(), envoy.CallersListenerSuffix))
	case strings.HasSuffix(next, envoy.TLSListenerSuffix), strings.HasSuffix(next, envoy.CallersListenerSuffix):
		return "continues at listener " + next
	}
	return ""
}

func summarizeRoutes(config *routev3.RouteConfiguration) string {
	var callers []string
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			var rules rbacfilterv3.RBACPerRoute
			_ = route.GetTypedPerFilterConfig()[translate.CallersFilter].UnmarshalTo(&rules) // most routes have none
			callers = slices.AppendSeq(callers, maps.Keys(rules.GetRbac().GetRules().GetPolicies()))
		}
	}
	slices.Sort(callers)
	return joinDetails(labelled("clusters", translate.ClustersOf(config)), labelled("callers", callers))
}

// summarizeEndpoints lists the localities of priority 0 with their shares, and then the backups.
func summarizeEndpoints(assignment *endpointv3.ClusterLoadAssignment) string {
	var total float64
	for _, l := range assignment.GetEndpoints() {
		if l.GetPriority() == 0 {
			total += float64(l.GetLoadBalancingWeight().GetValue())
		}
	}
	var active, backups []string
	for _, l := range assignment.GetEndpoints() {
		at := l.GetLocality()
		name := strings.ReplaceAll(at.GetRegion()+"/"+at.GetZone()+"/"+at.GetSubZone(), "//", "/")
		text := fmt.Sprintf("%s (%d)", name, len(l.GetLbEndpoints()))
		if l.GetPriority() == 0 {
			active = append(active, fmt.Sprintf("%s %.3g%%", text, 100*float64(l.GetLoadBalancingWeight().GetValue())/total))
		} else {
			backups = append(backups, text)
		}
	}
	if len(active) == 0 {
		return "none"
	}
	return joinDetails(labelled("active", active), labelled("backup", backups))
}

// acceptedBy returns the SPIFFE IDs that a TLS context accepts.
func acceptedBy(context *tlsv3.CommonTlsContext) (ids []string) {
	forGRPC, forEnvoy := context.GetValidationContext(), context.GetCombinedValidationContext().GetDefaultValidationContext()
	for _, san := range slices.Concat(forGRPC.GetMatchTypedSubjectAltNames(), forEnvoy.GetMatchTypedSubjectAltNames()) {
		if prefix := san.GetMatcher().GetPrefix(); prefix != "" {
			ids = append(ids, prefix+"*")
		} else {
			ids = append(ids, san.GetMatcher().GetExact())
		}
	}
	return ids
}

// labelled writes the first items of a list, with workload IDs as NAMESPACE/ACCOUNT.
func labelled(label string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	var shown []string
	for _, item := range items[:min(len(items), summaryItems)] {
		if _, workload, isID := strings.Cut(item, "/ns/"); isID && strings.HasPrefix(item, "spiffe://") {
			item = strings.Replace(workload, "/sa/", "/", 1)
		}
		shown = append(shown, item)
	}
	text := label + " " + strings.Join(shown, ", ")
	if more := len(items) - len(shown); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func joinDetails(details ...string) string {
	return strings.Join(slices.DeleteFunc(details, func(d string) bool { return d == "" }), "; ")
}

func hostPort(address *corev3.Address) string {
	at := address.GetSocketAddress()
	return net.JoinHostPort(at.GetAddress(), strconv.Itoa(int(at.GetPortValue())))
}
