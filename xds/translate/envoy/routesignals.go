package envoy

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/xds/ir"
)

// Requests are counted by the name of their route. Most Envoys have that name in the one series that a request updates,
// which costs almost nothing. An ingress gateway can have too many rules for that; see [ir.RuleTargetPrefix].

const (
	routeItem = "," + ir.RouteItem + "=%ROUTE_NAME%"
	// gatewayTarget is the cluster that the route has chosen, or else the status; see [ir.IsOwnAnswer].
	gatewayTarget = `%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%`

	// maxCountedRules limits by how much the rules of one port multiply its series.
	maxCountedRules = 64
	// maxRuleSeries limits the series of a gateway's rules. Its messages then stay within the rate that a replica accepts.
	maxRuleSeries = 1000
)

// CountGatewayRequests is [Observer.CountRequests] for a listener of an ingress gateway.
func (a Observer) CountGatewayRequests(m *hcmv3.HttpConnectionManager) {
	if !a.Signals {
		return
	}
	ofServices := requestSeries{target: gatewayTarget, endpoint: endpointNameField, atGateway: true}
	ofBoth := ofServices
	ofBoth.items = "," + ir.GatewayRouteItem + "=%ROUTE_NAME%"
	ofBoth.successesIf = countsOnce(true)
	m.AccessLog = append(m.AccessLog, ofBoth.logs(sharedScope(ir.SignalsScope, maxSeries))[0])
	ofServices.successesIf = countsOnce(false)
	m.AccessLog = append(m.AccessLog, ofServices.logs(sharedScope(ir.SignalsScope, maxSeries))...)
	a.tapCalls(m, gatewayTarget)
	ofRules := ofServices
	ofRules.target = ir.RuleTargetPrefix + gatewayTarget
	ofRules.protocolPrefix = ir.RuleProtocolPrefix
	ofRules.items = routeItem
	m.AccessLog = append(m.AccessLog, ofRules.logs(sharedScope(ir.SignalsScope+"-rules", maxRuleSeries))...)
}

// countsOnce selects all responses or none, by [ir.CountOnceKey]. Envoy's filter for runtime keys cannot be negated, so this
// compares the status with a value that is either below or above all statuses.
func countsOnce(wanted bool) *accesslogv3.AccessLogFilter {
	const aboveAll = 1000
	op := accesslogv3.ComparisonFilter_LE
	if wanted {
		op = accesslogv3.ComparisonFilter_GE
	}
	filter := StatusIs(op, aboveAll)
	filter.GetStatusCodeFilter().GetComparison().GetValue().RuntimeKey = ir.CountOnceKey
	return filter
}

// limitCountedRules removes the names of all routes but those of the first rules.
func limitCountedRules(routes []*routev3.Route) {
	counted := map[string]bool{}
	for _, route := range routes {
		if len(counted) < maxCountedRules {
			counted[route.GetName()] = true
		} else if !counted[route.GetName()] {
			route.Name = ""
		}
	}
}
