package defaults

import (
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/catalog/policy/traffic"
)

// The kinds.
const (
	FederationPolicy traffic.Kind = "FederationPolicy"
	NamespacePolicy  traffic.Kind = "NamespacePolicy"
)

// Federation is the spec of a FederationPolicy without its section egress, whose type the catalog cannot import.
type Federation struct {
	precedence.Reach `json:",inline"`
	// MTLS requires mutual TLS of the callers of every sidecar and xDS server.
	// +optional
	// +kubebuilder:validation:XValidation:rule="has(self.mode) && self.mode == 'Strict'",message="expected mode: Strict"
	MTLS *MTLS `json:"mtls,omitempty"`
	// Access is an AccessPolicy for every service. It has no targetRefs.
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.targetRefs)",message="a default has no targetRefs"
	Access *access.Policy `json:"access,omitempty"`
	// Telemetry applies to the services without a TelemetryPolicy.
	// +optional
	Telemetry *traffic.TelemetrySettings `json:"telemetry,omitempty"`
	// Traffic has sections of a TrafficPolicy. Each applies to the services whose own policies lack it.
	// +optional
	Traffic *Traffic `json:"traffic,omitempty"`
}

// Traffic has the sections of a TrafficPolicy that can have a default.
type Traffic struct {
	// LoadBalancer chooses among the endpoints of a locality.
	LoadBalancer *traffic.LoadBalancer `json:"loadBalancer,omitempty"`
	// OutlierDetection makes each client stop using endpoints that fail its requests.
	OutlierDetection *traffic.OutlierDetection `json:"outlierDetection,omitempty"`
	// CircuitBreaker limits what each client has in progress.
	CircuitBreaker *traffic.CircuitBreaker `json:"circuitBreaker,omitempty"`
	// Retry repeats failed requests.
	Retry *traffic.Retry `json:"retry,omitempty"`
	// Timeouts limit the duration of requests.
	Timeouts *traffic.Timeouts `json:"timeouts,omitempty"`
	// Objective says when a service counts as degraded.
	Objective *traffic.Objective `json:"objective,omitempty"`
}

// policy returns the sections as a TrafficPolicy without targets.
func (t *Traffic) policy() *traffic.Policy {
	return &traffic.Policy{Settings: traffic.Settings{
		LoadBalancer:     t.LoadBalancer,
		OutlierDetection: t.OutlierDetection,
		CircuitBreaker:   t.CircuitBreaker,
		Retry:            t.Retry,
		Timeouts:         t.Timeouts,
		Objective:        t.Objective,
	}}
}

// Namespace is the spec of a NamespacePolicy.
//
// +kubebuilder:validation:XValidation:rule="!has(self.final) || !self.final || has(self.mtls.mode) && self.mtls.mode == 'Strict'",message="final requires mode: Strict"
type Namespace struct {
	// MTLS requires mutual TLS in the namespace, or exempts it or some of its services and ports.
	// +required
	MTLS MTLS `json:"mtls"`
	// Final forbids other policies of the namespace to exempt anything. It requires the mode Strict.
	// +optional
	Final bool `json:"final,omitempty"`
}

// Mode says whether servers accept plaintext.
// +kubebuilder:validation:Enum=Strict;Permissive
type Mode string

// The modes.
const (
	Strict     Mode = "Strict"
	Permissive Mode = "Permissive"
)

// MTLS says which ports refuse plaintext, in addition to those of MTLSPolicies.
//
// +kubebuilder:validation:XValidation:rule="has(self.mode) || has(self.exempt)",message="expected a mode or exempt"
type MTLS struct {
	// Mode is Strict or, for a namespace, Permissive. Without it, a namespace keeps the mode of the federation.
	// +optional
	Mode Mode `json:"mode,omitempty"`
	// Exempt lists the services and ports that still accept plaintext.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	Exempt []Exemption `json:"exempt,omitempty"`
}

// Exemption selects a service, some ports of it, or some ports of every service.
//
// +kubebuilder:validation:XValidation:rule="has(self.service) || has(self.ports)",message="expected a service, ports or both"
type Exemption struct {
	// Service is NAME in a NamespacePolicy, and NAMESPACE/NAME in a FederationPolicy.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=127
	Service string `json:"service,omitempty"`
	// Ports are port numbers of the service. Without a service they also select the declared ports of pods to which no Service
	// leads.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	Ports []uint32 `json:"ports,omitzero"`
}
