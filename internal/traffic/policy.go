package traffic

import "time"

// Policy is the spec of a TrafficPolicy, both in files and as it is stored.
type Policy struct {
	// TargetRefs are the services and routes of the policy's namespace that it applies to.
	TargetRefs []TargetRef `json:"targetRefs"`
	Settings   `json:",inline"`
}

// TargetRef names a service or a route.
type TargetRef struct {
	Group string `json:"group,omitempty"`
	// Kind is Service, ServiceImport, HTTPRoute or GRPCRoute.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// SectionName selects one named rule of a route.
	SectionName string `json:"sectionName,omitempty"`
}

// Settings are the sections of a policy. Each section is taken whole from one policy.
type Settings struct {
	LoadBalancer     *LoadBalancer     `json:"loadBalancer,omitempty"`
	OutlierDetection *OutlierDetection `json:"outlierDetection,omitempty"`
	CircuitBreaker   *CircuitBreaker   `json:"circuitBreaker,omitempty"`
	Retry            *Retry            `json:"retry,omitempty"`
	Timeouts         *Timeouts         `json:"timeouts,omitempty"`
	Fault            *Fault            `json:"fault,omitempty"`
	RateLimits       []RateLimit       `json:"rateLimits,omitempty"`
	ErrorFailover    *ErrorFailover    `json:"errorFailover,omitempty"`
}

// LoadBalancer chooses among the endpoints of a locality.
type LoadBalancer struct {
	// PreferLocalCluster sends a caller to its own cluster while that has the capacity.
	PreferLocalCluster bool `json:"preferLocalCluster,omitempty"`
}

// OutlierDetection makes each client stop using endpoints that fail its requests.
type OutlierDetection struct{}

// CircuitBreaker limits what each client has in progress.
type CircuitBreaker struct{}

// Retry repeats failed requests.
type Retry struct {
	// Attempts is the number of retries after the first try.
	Attempts *uint32 `json:"attempts,omitempty"`
	// Codes are the HTTP status codes that are retried.
	Codes []uint32 `json:"codes,omitempty"`
	// Backoff is the shortest pause before a retry.
	Backoff *Duration `json:"backoff,omitempty"`
}

// Timeouts limit the duration of requests. A zero duration disables a timeout.
type Timeouts struct {
	// Request limits a request with all of its retries.
	Request *Duration `json:"request,omitempty"`
	// BackendRequest limits each try.
	BackendRequest *Duration `json:"backendRequest,omitempty"`
}

// Fault delays or fails a share of the requests.
type Fault struct {
	// ExpiresAt ends the fault.
	ExpiresAt *time.Time `json:"expiresAt,omitempty"`
}

// RateLimit limits the requests through each Envoy.
type RateLimit struct{}
