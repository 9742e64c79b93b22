package traffic

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
)

// Telemetry is the spec of a TelemetryPolicy, both in files and in Kubernetes. A policy with neither
// accessLog nor tracing exempts its services from the policy of their namespace.
type Telemetry struct {
	// TargetRefs are the services, or else the Gateways, that the policy applies to. Without them it
	// applies to all services of its namespace.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	TargetRefs        []ServiceRef `json:"targetRefs,omitzero"`
	TelemetrySettings `json:",inline"`
}

// ServiceRef names a service or a Gateway in the policy's namespace.
type ServiceRef struct {
	// Group is the API group of the kind. It can be left out.
	// +kubebuilder:validation:MaxLength=253
	Group string `json:"group,omitempty"`
	// Kind is Service or ServiceImport, which mean the same, or Gateway. A Gateway logs all its
	// requests, including those that it answers itself, and has no tracing.
	// +kubebuilder:validation:Enum=Service;ServiceImport;Gateway
	Kind string `json:"kind"`
	// Name is the name of the service or the Gateway, without its namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
}

// TelemetrySettings say what Envoy records about the requests to a service.
type TelemetrySettings struct {
	// AccessLog writes a line of JSON to Envoy's standard output for each request or connection.
	AccessLog *AccessLog `json:"accessLog,omitempty"`
	// Tracing sends spans to an OpenTelemetry collector.
	Tracing *Tracing `json:"tracing,omitempty"`
}

// AccessLog selects what is logged.
type AccessLog struct {
	// ErrorsOnly logs only failed requests and connections.
	ErrorsOnly bool `json:"errorsOnly,omitempty"`
}

// Tracing configures OpenTelemetry tracing with W3C trace context.
type Tracing struct {
	// SamplingPercentage is the share of the requests without a trace context that start a sampled
	// trace: 0, or from 0.01 to 100. The default is 1. Other requests keep their caller's decision.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	SamplingPercentage *float64 `json:"samplingPercentage,omitempty"`
	// Collector receives the spans by OTLP over gRPC.
	Collector Collector `json:"collector"`
	// B3 also writes Zipkin's B3 headers, and reads them from a request without a traceparent header.
	B3 bool `json:"b3,omitempty" protocol:"17"`
}

// Collector is the destination of spans.
//
// +kubebuilder:validation:XValidation:rule="has(self.service) != has(self.address)",message="expected either a service or an address"
type Collector struct {
	// Service is a service of the federation, as NAME.NAMESPACE:PORT.
	// +kubebuilder:validation:MaxLength=133
	Service string `json:"service,omitempty"`
	// Address is HOST:PORT. Each Envoy resolves the host itself, and connects in plaintext.
	// +kubebuilder:validation:MaxLength=259
	Address string `json:"address,omitempty"`
}

// EffectiveTelemetry is the one policy that governs a service.
type EffectiveTelemetry struct {
	TelemetrySettings
	Origin Origin
}

const defaultSamplingPercentage = 1

var collectorService = regexp.MustCompile(`^([a-z0-9][-a-z0-9]{0,62})\.([a-z0-9][-a-z0-9]{0,62}):([1-9][0-9]{0,4})$`)

// Sampling returns the sampling percentage, or its default.
func (t *Tracing) Sampling() float64 {
	if t.SamplingPercentage == nil {
		return defaultSamplingPercentage
	}
	return *t.SamplingPercentage
}

// CollectorService returns the service and port that receive the spans, or false if there is none.
func (s TelemetrySettings) CollectorService() (name Name, port uint16, ok bool) {
	if s.Tracing == nil {
		return Name{}, 0, false
	}
	parts := collectorService.FindStringSubmatch(s.Tracing.Collector.Service)
	if parts == nil {
		return Name{}, 0, false
	}
	number, err := strconv.ParseUint(parts[3], 10, 16)
	return Name{Namespace: parts[2], Name: parts[1]}, uint16(number), err == nil
}

// ServiceTelemetry returns the telemetry policy of the service, or nil.
func (c *Config) ServiceTelemetry() *EffectiveTelemetry {
	if c == nil {
		return nil
	}
	return c.Telemetry
}

// ActiveTelemetry returns the settings of [Config.ServiceTelemetry], or nil if Envoy records nothing about the service.
func (c *Config) ActiveTelemetry() *TelemetrySettings {
	if t := c.ServiceTelemetry(); t != nil && t.TelemetrySettings != (TelemetrySettings{}) {
		return &t.TelemetrySettings
	}
	return nil
}

// Validate returns everything that is wrong with a telemetry policy.
func (t *Telemetry) Validate() []error {
	var v policyErrors
	var targets []TargetRef
	for i, ref := range t.TargetRefs {
		switch at := indexed("targetRefs", i) + ".kind"; {
		case ref.Kind != "Service" && ref.Kind != "ServiceImport" && !ref.isGateway():
			v.add(at, "expected Service or ServiceImport, or Gateway, found %.100q", ref.Kind)
			return v
		case ref.isGateway() != t.TargetRefs[0].isGateway():
			v.add(at, "a policy applies either to services or to Gateways; write one policy for each")
			return v
		}
		targets = append(targets, TargetRef{Group: ref.Group, Kind: ref.Kind, Name: ref.Name})
	}
	if t.TargetRefs != nil {
		v.targets(targets, Gateway)
	}
	if t.Tracing == nil {
		return v
	}
	if t.TargetsGateways() {
		v.add("tracing", "a Gateway has only an access log; it traces the requests to each backend whose own policy has tracing")
		return v
	}
	if p := t.Tracing.Sampling(); p != 0 && !(p >= 0.01 && p <= 100) {
		v.add("tracing.samplingPercentage", "expected 0, or a percentage from 0.01 to 100, found %v", p)
	}
	_, _, isService := t.CollectorService()
	switch c := t.Tracing.Collector; {
	case (c.Service == "") == (c.Address == ""):
		v.add("tracing.collector", "expected either a service or an address")
	case c.Service != "" && !isService:
		v.add("tracing.collector.service", "expected NAME.NAMESPACE:PORT, for example otel.monitoring:4317, found %.100q", c.Service)
	case c.Address != "" && !isHostPort(c.Address):
		v.add("tracing.collector.address", "expected HOST:PORT in lower case, for example otel.example.com:4317, found %.100q", c.Address)
	}
	return v
}

func (r ServiceRef) isGateway() bool { return Kind(r.Kind) == Gateway }

// TargetsGateways reports whether the policy names a Gateway. t may be nil.
func (t *Telemetry) TargetsGateways() bool {
	return t != nil && slices.ContainsFunc(t.TargetRefs, ServiceRef.isGateway)
}

func isHostPort(address string) bool {
	host, written, _ := net.SplitHostPort(address)
	port, portErr := strconv.ParseUint(written, 10, 16)
	ip, ipErr := netip.ParseAddr(host)
	return portErr == nil && port > 0 && (ipErr == nil && ip.Zone() == "" || IsSubdomain(host))
}

// Limitations lists the settings that some clients do not obey.
func (s TelemetrySettings) Limitations() (l Limitations) {
	if s.AccessLog != nil {
		l.Use("spec.accessLog", FeatureAccessLog)
	}
	if s.Tracing != nil {
		l.Use("spec.tracing", FeatureTracing)
	}
	return l.For(RequestLevel) // Envoy logs the connections of its TCP ports
}

// CoversNamespace reports whether the object is a valid telemetry policy for a whole namespace.
func (o *Object) CoversNamespace() bool {
	return o.Telemetry != nil && o.Telemetry.TargetRefs == nil && o.Invalid == ""
}

// EmptyNamespace returns the status of a namespace's policy that finds no service.
func (o *Object) EmptyNamespace() Status {
	message := fmt.Sprintf("no cluster exports a service in namespace %s", o.Namespace)
	if o.Cluster != "" {
		message = fmt.Sprintf("cluster %s exports no service in namespace %s", o.Cluster, o.Namespace)
	}
	return Status{Origin: o.Origin, Acceptance: Condition{TargetNotFound, message}}
}
