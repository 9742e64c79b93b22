package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ResolutionPolicy says how one service of its namespace is resolved, in every region of the federation. If several clusters have
// one for the service, the oldest takes effect, until you edit another cluster's copy. An operator's policy for the service comes
// before all of them.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=resolutionpolicies,scope=Namespaced,shortName=respol,categories=federator
// +kubebuilder:printcolumn:name="Service",type=string,JSONPath=`.spec.service`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Message",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 63",message="metadata.name: expected at most 63 characters, for it is part of a name in the federation"
type ResolutionPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is what the policy says.
	// +required
	Spec ResolutionPolicySpec `json:"spec"`
	// Status is what has become of it; federator writes it.
	// +optional
	Status ResolutionPolicyStatus `json:"status,omitzero"`
}

// Label is a DNS label: the name of a region, a zone, a gate or a service.
//
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=63
// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
type Label string

// Labels is a list of names, each once.
//
// +kubebuilder:validation:MaxItems=32
// +kubebuilder:validation:XValidation:rule="self.all(x, self.exists_one(y, x == y))",message="expected each name once"
// +listType=atomic
type Labels []Label

// Place is a region, or a zone of one: "us-west" or "us-west/a".
//
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=127
// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(/[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$`
type Place string

// ResolutionPolicySpec is what a ResolutionPolicy says; docs/reference/failover.md explains the fields. A field that is left out
// comes from the federation's default policy, unless inherit is false.
//
// +kubebuilder:validation:XValidation:rule="!has(self.failoverRegions) || self.failoverRegions.size() == 0 || !has(self.regionOrder) || self.regionOrder.all(r, r in self.failoverRegions)",message="regionOrder: expected only regions that failoverRegions lets serve"
type ResolutionPolicySpec struct {
	// Service is the name of the service, in the namespace of the policy. It cannot be changed, because the oldest policy of a
	// service takes effect.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a policy stays with its service: delete it and create another"
	Service Label `json:"service"`
	// Inherit says whether the fields that this policy does not set come from the default policy. The default is true.
	// +optional
	Inherit *bool `json:"inherit,omitempty"`
	// RegionOrder is the order of the regions after the client's own. Regions that it
	// does not name follow by measured round-trip time.
	// +optional
	RegionOrder Labels `json:"regionOrder,omitempty"`
	// RegionOrderFrom is the order for clients of one region, instead of RegionOrder.
	// +optional
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=from
	RegionOrderFrom []RegionOrderFrom `json:"regionOrderFrom,omitempty"`
	// FixedOrder ranks the regions of the order before the client's own, so that one
	// region is active for all clients and the others stand by.
	// +optional
	FixedOrder *bool `json:"fixedOrder,omitempty"`
	// Weights are the relative weights of regions and zones. At least one must be above 0.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:XValidation:rule="self.size() == 0 || self.exists(w, w.weight > 0)",message="expected one weight above 0 at least"
	// +listType=map
	// +listMapKey=place
	Weights []Weight `json:"weights,omitempty"`
	// OverprovisioningPercent says how many endpoints may fail before traffic spills over to the next priority. The default is
	// 140.
	// +optional
	// +kubebuilder:validation:Minimum=100
	// +kubebuilder:validation:Maximum=1000
	OverprovisioningPercent int32 `json:"overprovisioningPercent,omitempty"`
	// PanicThresholdPercent is the share of available endpoints below which health is ignored. By default, it is ignored
	// only while no endpoint is available. 0 turns panic mode off.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	PanicThresholdPercent *int32 `json:"panicThresholdPercent,omitempty"`
	// FailoverRegions are the only regions that may ever get traffic. The default is all regions.
	// +optional
	FailoverRegions Labels `json:"failoverRegions,omitempty"`
	// Ramp is how long recovered endpoints take to get their full share, from 0s to 10m. The default is 10s, or 0s with fixedOrder.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) <= duration('10m')",message="expected 0s to 10m"
	Ramp *Duration `json:"ramp,omitempty"`
	// Safety is what must remain of the service during drills and evacuations.
	// +optional
	Safety *Safety `json:"safety,omitempty"`
	// RegionGroups are lists of regions that share a failover, in proportion to their available endpoints. A group has the
	// position of its best region. A client's own region stays first.
	// +optional
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(g, g.size() >= 2)",message="expected at least two regions in each group"
	// +listType=atomic
	RegionGroups []Labels `json:"regionGroups,omitempty"`
	// SpreadWithin lets the nearest region share a failover with those whose round-trip time is at most this much longer, from
	// 1ms to 1s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1ms') && duration(self) <= duration('1s')",message="expected 1ms to 1s"
	SpreadWithin *Duration `json:"spreadWithin,omitempty"`
	// Capacity limits the traffic that a zone gets while other zones or regions have room.
	// +optional
	Capacity *Capacity `json:"capacity,omitempty"`
	// Failback delays the return of traffic to a locality that has failed. By default, traffic returns as soon as it recovers.
	// +optional
	Failback *Failback `json:"failback,omitempty"`
	// OutsideTraffic lets your DNS provider or CDN ask each region whether it should take the service's traffic. It is off by default.
	// +optional
	OutsideTraffic *OutsideTraffic `json:"outsideTraffic,omitempty"`
	// SingleWriter gives all traffic to one region, the primary. The service's check must pass only on a server that takes writes.
	// +optional
	SingleWriter bool `json:"singleWriter,omitempty"`
	// SkipProbes keeps "federator check --probe" from connecting to the service's endpoints. Health checks go on.
	// +optional
	SkipProbes *bool `json:"skipProbes,omitempty"`
	// TestRequest is a harmless request or connection, which each region sends to the service during a drill.
	// +optional
	TestRequest *TestRequest `json:"testRequest,omitempty"`
	// CloseConnections makes machines close the kept connections of an endpoint that is evacuated, drilled or in maintenance.
	// Pods need the node daemon.
	// +optional
	CloseConnections *bool `json:"closeConnections,omitempty"`
	// IgnoreCallers are networks, such as 10.0.9.0/24, whose connections machines neither report nor close. It is for
	// monitoring, which calls each endpoint by its address.
	// +optional
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=49
	// +listType=atomic
	IgnoreCallers []string `json:"ignoreCallers,omitempty"`
}

// Capacity declares how many requests the endpoints of a service can serve.
type Capacity struct {
	// RequestsPerEndpoint is the number of requests per second that an endpoint with the weight 1 should get at most.
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	RequestsPerEndpoint int32 `json:"requestsPerEndpoint"`
	// UnreportedDemand is the traffic of clients that send no load reports, such as those of DNS and kube-proxy. It is added to
	// the measured demand.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=from
	UnreportedDemand []UnreportedDemand `json:"unreportedDemand,omitempty"`
	// Load takes the demand that is neither reported nor declared from Prometheus.
	// +optional
	Load *LoadQuery `json:"load,omitempty"`
}

// LoadQuery asks Prometheus for the requests per second that the service's endpoints in one region receive.
type LoadQuery struct {
	// Prometheus is the name that an operator has given to a server in each region.
	// +required
	Prometheus Label `json:"prometheus"`
	// Query is a PromQL expression with one value. $region stands for the name of the region.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Query string `json:"query"`
}

// TestRequest is a harmless HTTP GET request, which succeeds with a status from 200 to 299, or a TCP connection.
type TestRequest struct {
	// Port is the number of a TCP port of the service.
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// Path begins with a slash, and may have a query. Without it, the test only opens a connection.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^/[!-~]*$`
	Path string `json:"path,omitempty"`
	// TLS makes the request use TLS. The server's certificate is not verified.
	// +optional
	TLS bool `json:"tls,omitempty"`
	// Contains is a text that the body of the response must have, or without a path the server's greeting.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	Contains string `json:"contains,omitempty"`
	// Timeout is how long the whole request may take, from 10ms to 5s. The default is 2s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('5s')",message="expected 10ms to 5s"
	Timeout *Duration `json:"timeout,omitempty"`
}

// UnreportedDemand is the traffic of the clients in one region or zone that send no load reports.
type UnreportedDemand struct {
	// From is the region ("us-west") or the zone ("us-west/a") of the clients.
	// +required
	From Place `json:"from"`
	// RequestsPerSecond is the rate of all those clients together.
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000000
	RequestsPerSecond int32 `json:"requestsPerSecond"`
}

// Failback says when traffic returns to a locality that has failed.
//
// +kubebuilder:validation:XValidation:rule="has(self.after) != (has(self.manual) && self.manual)",message="expected either after, or manual: true"
type Failback struct {
	// After is how long the locality must have been healthy before traffic returns, from 1s to 24h.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('24h')",message="expected 1s to 24h"
	After *Duration `json:"after,omitempty"`
	// Manual keeps traffic away until an operator returns it.
	// +optional
	Manual bool `json:"manual,omitempty"`
}

// OutsideTraffic describes the DNS provider or the CDN that sends a service's users to its regions.
type OutsideTraffic struct {
	// Regions are those to which the provider can send users. The default is all regions.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.size() != 1",message="expected at least two regions, or none for all"
	Regions Labels `json:"regions,omitempty"`
	// ProviderDelay is how long the provider needs to move the users, including the TTL of its answers, from 1s to 24h. The
	// default is 2m30s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('24h')",message="expected 1s to 24h"
	ProviderDelay *Duration `json:"providerDelay,omitempty"`
}

// Duration is a length of time, such as "90s" or "1h30m".
//
// +kubebuilder:validation:MaxLength=16
// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms))+$`
type Duration string

// RegionOrderFrom is an order of regions for clients of one region.
type RegionOrderFrom struct {
	// From is the region of the clients.
	// +required
	From Label `json:"from"`
	// Order is the order of the regions after that.
	// +required
	Order Labels `json:"order"`
}

// Weight is the weight of a region or a zone.
type Weight struct {
	// Place is a region ("us-west") or a zone ("us-west/a").
	// +required
	Place Place `json:"place"`
	// Weight is relative to the others; 0 takes the place out.
	// +required
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000000
	Weight int32 `json:"weight"`
}

// Safety is what must remain of a service, whatever is taken away on purpose.
type Safety struct {
	// MinRegions is how many regions have to be left serving.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	MinRegions int32 `json:"minRegions,omitempty"`
	// MinEndpointsPercent is how much of all endpoints has to be left serving.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	MinEndpointsPercent int32 `json:"minEndpointsPercent,omitempty"`
	// Gates have to be open while a drill touches the service.
	// +optional
	Gates Labels `json:"gates,omitempty"`
}

// ResolutionPolicyStatus is what has become of a policy.
type ResolutionPolicyStatus struct {
	// Conditions are Ready, Conflict and Refused.
	// +optional
	// +kubebuilder:validation:MaxItems=8
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// The types of the conditions of a ResolutionPolicy.
const (
	// PolicyReady means that the policy is in effect in every region.
	PolicyReady = "Ready"
	// PolicyConflict means that another policy for the service is in effect.
	PolicyConflict = "Conflict"
	// PolicyRefused means that the federation's export rules do not let this cluster configure the service.
	PolicyRefused = "Refused"
)

// The reasons of the conditions of a ResolutionPolicy.
const (
	ReasonInForce          = "InForce"
	ReasonPending          = "Pending"
	ReasonOlderPolicy      = "OlderPolicy"
	ReasonOperatorPolicy   = "OperatorPolicy"
	ReasonNoConflicts      = "NoConflicts"
	ReasonExportRules      = "ExportRules"
	ReasonAllowed          = "Allowed"
	ReasonInvalid          = "Invalid"
	ReasonTooMany          = "TooMany"
	ReasonClusterNotJoined = "ClusterNotJoined"
)
