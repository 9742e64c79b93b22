package ir

import (
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
)

// This file has the names on which Envoy's bootstrap, its filters and package signals agree. Printed bootstraps
// and running Envoys keep them, so none may change.

// SignalsMetadataKey is true in the metadata of a node whose bootstrap sends golden signals to the replicas.
const SignalsMetadataKey = "federator.signals"

// NewChainsMetadataKey is true in the metadata of a node that gets the filter chains of this release. The bootstraps of release 0.8.0
// lack it. Their chains must stay as they are, because Envoy closes the connections of a chain that changes.
const NewChainsMetadataKey = "federator.new-chains"

// SignalsInterval is how often an Envoy sends them.
const SignalsInterval = signals.ReportInterval

// The headers in which it repeats the locality of its bootstrap, because the messages have no node.
const SignalsRegionHeader, SignalsZoneHeader = "x-federator-region", "x-federator-zone"

// Envoy names a series SignalsScope.STATISTIC.SignalsTag.FIELDS, and separates the fields by [SignalsSeparator].
// Each further tag would cost it more time for each request.
const SignalsScope, SignalsTag, SignalsSeparator = "golden", "of", "|"

// The statistics. The fields of all begin with the target, the [EndpointLabel], and the version of TLS. A target
// begins like the name of a cluster of the service. Requests also have the upstream protocol, the first digit of
// the status, the gRPC status, and Envoy's response flags. A field is empty if Envoy has no value.
const (
	// AnsweredRequests is a histogram of the microseconds until the headers of the response.
	AnsweredRequests = "answered"
	// OtherRequests is a histogram of the milliseconds for which a request without a response, an upgraded one, or an expired
	// one lasted.
	OtherRequests = "other"
	// OpenedConnections and FailedConnections are counters, and OpenConnections is a gauge.
	OpenedConnections, FailedConnections, OpenConnections = "opened", "failed", "open"
)

// SignalsPrefix returns the start of the names of a statistic's series.
func SignalsPrefix(statistic string) string {
	return SignalsScope + "." + statistic + "." + SignalsTag + "."
}

// The keys under [MetadataKey] from which Envoy takes fields. A virtual host or a cluster has the first, and an endpoint the second.
const TargetLabel, EndpointLabel = "target", "at"

// TCPStatisticsSuffix ends the name of the statistics of a sidecar's cluster for a TCP port, whose bytes are sent too.
const TCPStatisticsSuffix = "/tcp"

// ObservedPrefix starts the name of a cluster that leads to the internal listener of a service, which counts the requests itself.
const ObservedPrefix = "observed/"

// RouteItem is the item among the flags that has the rule which matched, as package traffic names it.
const RouteItem = "route"

// An ingress gateway can have thousands of rules, so it counts each request again in a scope with a limit of its own. The target
// of such a series begins with RuleTargetPrefix, and its protocol with RuleProtocolPrefix.
const RuleTargetPrefix, RuleProtocolPrefix = ObservedPrefix + "rule/", "+"

// A gateway with few rules counts each success only once, in the series of its service. GatewayRouteItem then has the rule.
const GatewayRouteItem = "gatewayRoute"

// CountOnceKey is 0 in the [TapLayer] of such a gateway, and absent otherwise. To change a listener instead would close its
// connections when a rule is added.
const CountOnceKey = "federator.count_once_from_status"

// IsOwnAnswer reports whether a target is a status, which an ingress gateway has for the requests that lead to no cluster.
func IsOwnAnswer(target string) bool {
	return target != "" && strings.Trim(target, "0123456789") == ""
}

// Target returns the target for all ports of a service. It is the same for all consumers.
func (o *Config) Target() string {
	if o.IsLocal() {
		return o.Host() + localScope
	}
	return o.Host()
}

// endpointLabel returns REGION/CLUSTER[/NAMESPACE/VERSION] for a locality of [Service.ListEndpoints].
func endpointLabel(at *corev3.Locality) string {
	group, version, named := strings.Cut(at.GetSubZone(), "@")
	cluster, _, _ := strings.Cut(group, "/")
	if !named {
		return at.GetRegion() + "/" + cluster
	}
	return at.GetRegion() + "/" + cluster + "/" + version
}

// NameEndpoints gives each endpoint its [EndpointLabel] as a host name too, which Envoy reads faster than metadata.
// Envoy replaces an endpoint whose locality changes, so the name is never out of date.
func NameEndpoints(localities []*endpointv3.LocalityLbEndpoints) {
	for _, l := range localities {
		name := endpointLabel(l.GetLocality())
		for _, e := range l.GetLbEndpoints() {
			e.GetEndpoint().Hostname = name
		}
	}
}

// ParseEndpointLabel reads the value of an [EndpointLabel]. The version is zero if the service has none.
func ParseEndpointLabel(label string) (region, cluster string, version catalog.ServiceName) {
	region, label, _ = strings.Cut(label, "/")
	cluster, label, _ = strings.Cut(label, "/")
	version.Namespace, version.Name, _ = strings.Cut(label, "/")
	return region, cluster, version
}
