package traffic

import "time"

// Policy is the spec of a TrafficPolicy, both in files and as it is stored.
type Policy struct {
	// TargetRefs are the services and routes of the policy's namespace that it applies to.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	TargetRefs []TargetRef `json:"targetRefs"`
	Settings   `json:",inline"`
}

// TargetRef names a service or a route.
type TargetRef struct {
	// Group is the API group of the kind. It can be left out.
	// +kubebuilder:validation:MaxLength=253
	Group string `json:"group,omitempty"`
	// Kind is Service, ServiceImport, HTTPRoute or GRPCRoute.
	// +kubebuilder:validation:Enum=Service;ServiceImport;HTTPRoute;GRPCRoute
	Kind string `json:"kind"`
	// Name is the name of the service or route, without its namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// SectionName selects one named rule of a route.
	// +kubebuilder:validation:MaxLength=253
	SectionName string `json:"sectionName,omitempty"`
}

// Settings are the sections of a policy. Each section is taken whole from one policy.
type Settings struct {
	// LoadBalancer chooses among the endpoints of a locality.
	LoadBalancer *LoadBalancer `json:"loadBalancer,omitempty"`
	// OutlierDetection makes each client stop using endpoints that fail its requests.
	OutlierDetection *OutlierDetection `json:"outlierDetection,omitempty"`
	// CircuitBreaker limits what each client has in progress.
	CircuitBreaker *CircuitBreaker `json:"circuitBreaker,omitempty"`
	// Retry repeats failed requests.
	Retry *Retry `json:"retry,omitempty"`
	// Timeouts limit the duration of requests.
	Timeouts *Timeouts `json:"timeouts,omitempty"`
	// Fault delays or fails a share of the requests until it expires.
	Fault *Fault `json:"fault,omitempty"`
	// FixedResponse makes Envoy answer by itself: always, or while the service is unavailable.
	FixedResponse *FixedResponse `json:"fixedResponse,omitempty" protocol:"17"`
	// RateLimits limit the requests through each Envoy, or in a whole region. A request must be within
	// every limit that applies to it.
	// +kubebuilder:validation:MaxItems=16
	RateLimits []RateLimit `json:"rateLimits,omitempty"`
	// ErrorFailover moves traffic away from a locality with a high error rate. It applies only to services.
	ErrorFailover *ErrorFailover `json:"errorFailover,omitempty"`
	// Objective says when the service counts as degraded, for its health and for the shipped alerts. It applies only to
	// services, and changes no request.
	Objective *Objective `json:"objective,omitempty" protocol:"16"`
}

// Objective is what the callers of a service may expect. At least one field is set.
type Objective struct {
	// MaxErrorPercent is the share of the requests, or of the TCP connections, that may fail. The default is 1.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	MaxErrorPercent *float64 `json:"maxErrorPercent,omitempty"`
	// MaxLatency limits the 99th percentile of the latency, from 1ms to 5m. Without it, health ignores the latency.
	MaxLatency *Duration `json:"maxLatency,omitempty"`
	// ErrorStatuses are the HTTP statuses from 400 to 499 that count as errors, besides those from 500. A gRPC error counts
	// if gRPC maps it to one of them.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=400
	// +kubebuilder:validation:items:Maximum=499
	ErrorStatuses []int32 `json:"errorStatuses,omitempty" protocol:"20"`
}

// Algorithm is a way to choose among the endpoints of a locality.
// +kubebuilder:validation:Enum=RoundRobin;LeastRequest;Random;ConsistentHash;BackendUtilization
type Algorithm string

// The load balancing algorithms.
const (
	RoundRobin   Algorithm = "RoundRobin"
	LeastRequest Algorithm = "LeastRequest"
	Random       Algorithm = "Random"
	// RingHash sends the requests with the same header or cookie to the same endpoint.
	RingHash Algorithm = "ConsistentHash"
	// BackendUtilization weights endpoints by the load that they report with ORCA.
	BackendUtilization Algorithm = "BackendUtilization"
)

// LoadBalancer chooses among the endpoints of a locality.
type LoadBalancer struct {
	// Type is the algorithm. The default is ConsistentHash if consistentHash is set, and otherwise
	// RoundRobin. BackendUtilization weights endpoints by the load that they report with ORCA.
	Type Algorithm `json:"type,omitempty"`
	// ConsistentHash sends the requests with the same header or cookie to the same endpoint.
	ConsistentHash *ConsistentHash `json:"consistentHash,omitempty"`
	// SlowStart raises the share of a new endpoint gradually. It requires RoundRobin, LeastRequest
	// or BackendUtilization.
	SlowStart *SlowStart `json:"slowStart,omitempty"`
	// PreferLocalCluster sends a caller to its own cluster while that has the capacity. It applies
	// only to services.
	PreferLocalCluster bool `json:"preferLocalCluster,omitempty"`
}

// ConsistentHash is the key of a ring hash. Exactly one field is set.
type ConsistentHash struct {
	// Header is the name of a request header, or of gRPC metadata.
	// +kubebuilder:validation:MaxLength=256
	Header string `json:"header,omitempty"`
	// Cookie is an HTTP cookie.
	Cookie *Cookie `json:"cookie,omitempty"`
}

// Cookie identifies a session.
type Cookie struct {
	// Name is the name of the cookie.
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name"`
	// TTL makes Envoy set the cookie, with this lifetime, if a request does not have it. With 0s
	// it sets a session cookie. Without a TTL the application must set the cookie.
	TTL *Duration `json:"ttl,omitempty"`
	// Path is the path of the cookie that Envoy sets. The default is /.
	// +kubebuilder:validation:MaxLength=256
	Path string `json:"path,omitempty"`
}

// SlowStart gives a new endpoint time to warm up.
type SlowStart struct {
	// Window is the time over which the endpoint's weight rises from 10% to 100%.
	Window Duration `json:"window"`
}

// OutlierDetection makes each client eject the endpoints that fail its requests. At least one of
// Consecutive5xxErrors and FailurePercentage is set.
type OutlierDetection struct {
	// Consecutive5xxErrors ejects an endpoint after this many 5xx responses in a row.
	// +kubebuilder:validation:Minimum=1
	Consecutive5xxErrors *uint32 `json:"consecutive5xxErrors,omitempty"`
	// FailurePercentage ejects an endpoint that fails at least this percentage of its requests in
	// one interval. gRPC clients count every status except OK as a failure.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	FailurePercentage *uint32 `json:"failurePercentage,omitempty"`
	// MinRequests is how many requests an endpoint must receive from the client in one interval
	// before failurePercentage applies. The default is 10.
	// +kubebuilder:validation:Minimum=1
	MinRequests *uint32 `json:"minRequests,omitempty"`
	// Interval is how often failure percentages are evaluated and ejections end. The default is 10s.
	Interval *Duration `json:"interval,omitempty"`
	// BaseEjectionTime is the length of the first ejection. Repeated ejections last longer, up to
	// ten times as long. The default is 30s.
	BaseEjectionTime *Duration `json:"baseEjectionTime,omitempty"`
	// MaxEjectionPercent limits the ejected share of the endpoints, counted over all regions. The
	// default is 100. gRPC clients use at most 50.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MaxEjectionPercent *uint32 `json:"maxEjectionPercent,omitempty"`
}

// CircuitBreaker limits what each client has in progress. A request over a limit fails at once.
type CircuitBreaker struct {
	// MaxConnections limits the connections to the service. Envoy allows at least one for each endpoint and worker thread.
	// +kubebuilder:validation:Minimum=1
	MaxConnections *uint32 `json:"maxConnections,omitempty"`
	// MaxPendingRequests limits the requests that wait for a connection.
	// +kubebuilder:validation:Minimum=1
	MaxPendingRequests *uint32 `json:"maxPendingRequests,omitempty"`
	// MaxRequests limits the concurrent requests.
	// +kubebuilder:validation:Minimum=1
	MaxRequests *uint32 `json:"maxRequests,omitempty"`
	// MaxRequestsPerConnection makes Envoy open a new connection after this many requests. It fails no request, and 1
	// turns keep-alive off.
	// +kubebuilder:validation:Minimum=1
	MaxRequestsPerConnection *uint32 `json:"maxRequestsPerConnection,omitempty" protocol:"17"`
}

// Retry repeats failed requests. A request that a server has answered is repeated only if its
// status is listed in Codes or GRPCCodes. Envoy also repeats an idempotent request that was reset.
type Retry struct {
	// Attempts is the number of retries after the first try. The default is 2 if codes or grpcCodes are set, and otherwise 5,
	// or 1 for an ExternalService. gRPC clients make at most 4.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	Attempts *uint32 `json:"attempts,omitempty"`
	// Codes are the HTTP status codes that are retried. 504 includes a try that timed out or was reset.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=400
	// +kubebuilder:validation:items:Maximum=599
	Codes []uint32 `json:"codes,omitzero"`
	// GRPCCodes are the gRPC status codes that are retried. UNAVAILABLE includes a reset.
	// +kubebuilder:validation:MaxItems=5
	// +kubebuilder:validation:items:Enum=CANCELLED;DEADLINE_EXCEEDED;INTERNAL;RESOURCE_EXHAUSTED;UNAVAILABLE
	GRPCCodes []string `json:"grpcCodes,omitempty"`
	// Backoff is the base of the pause before a retry. The pause is random, and doubles with each
	// retry. The default is 25ms.
	Backoff *Duration `json:"backoff,omitempty"`
	// MaxBackoff limits the pause. The default is ten times the backoff.
	MaxBackoff *Duration `json:"maxBackoff,omitempty"`
	// Budget limits the concurrent retries of each client. It also limits the retries of unsent requests.
	Budget *RetryBudget `json:"budget,omitempty"`
}

// RetryBudget keeps retries from overloading a service that is already failing.
type RetryBudget struct {
	// Percent limits the concurrent retries to a percentage of the active requests.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	Percent *uint32 `json:"percent"`
	// MinConcurrency is the number of concurrent retries that is always allowed. The default is 3.
	// +kubebuilder:validation:Minimum=0
	MinConcurrency *uint32 `json:"minConcurrency,omitempty"`
}

// Timeouts limit the duration of requests. A zero duration disables a timeout.
type Timeouts struct {
	// Request limits a request with all of its retries, and also ends streams. The caller gets 504 or DEADLINE_EXCEEDED. The
	// default, 0s, means no limit.
	Request *Duration `json:"request,omitempty"`
	// BackendRequest limits each try.
	BackendRequest *Duration `json:"backendRequest,omitempty"`
}

// Fault delays or fails a share of the requests. Exactly one of ExpiresAt and Duration is set.
// +kubebuilder:validation:XValidation:rule="has(self.expiresAt) && !has(self.duration)",message="a fault requires expiresAt; duration is accepted only by federator apply"
type Fault struct {
	// Delay holds requests back before they are sent.
	Delay *FaultDelay `json:"delay,omitempty"`
	// Abort fails requests without sending them.
	Abort *FaultAbort `json:"abort,omitempty"`
	// ExpiresAt ends the fault. It can be at most 24 hours after the policy is written.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	ExpiresAt *time.Time `json:"expiresAt,omitempty"`
	// Duration ends the fault this long after the policy was last changed, at most 24h. Only
	// federator apply accepts it.
	Duration *Duration `json:"duration,omitempty"`
}

// FaultDelay delays a share of the requests.
type FaultDelay struct {
	// FixedDelay is the length of the delay, up to 1h.
	FixedDelay Duration `json:"fixedDelay"`
	// Percentage is the share of the requests that is delayed, from 0.0001 to 100.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	Percentage float64 `json:"percentage"`
}

// FaultAbort fails a share of the requests. Exactly one of HTTPStatus and GRPCStatus is set.
type FaultAbort struct {
	// HTTPStatus is the status of the response. gRPC clients see the corresponding gRPC status,
	// such as UNAVAILABLE for 503.
	// +kubebuilder:validation:Minimum=400
	// +kubebuilder:validation:Maximum=599
	HTTPStatus uint32 `json:"httpStatus,omitempty"`
	// GRPCStatus is the name of a gRPC status, such as UNAVAILABLE. Use it only for gRPC services. Envoy answers other
	// requests with an empty 200.
	// +kubebuilder:validation:MaxLength=32
	GRPCStatus string `json:"grpcStatus,omitempty"`
	// Percentage is the share of the requests that fails, from 0.0001 to 100.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	Percentage float64 `json:"percentage"`
}

// RateLimit limits the requests through each Envoy, or in a whole region. Requests over the limit get
// status 429. Without Header and Caller it counts all requests.
type RateLimit struct {
	// Requests is the number of requests that is allowed in each unit of time.
	// +kubebuilder:validation:Minimum=1
	Requests uint32 `json:"requests"`
	// Unit is Second, Minute or Hour.
	// +kubebuilder:validation:Enum=Second;Minute;Hour
	Unit string `json:"unit"`
	// Burst is the number of requests that is allowed at once. The default is the value of requests.
	// +kubebuilder:validation:Minimum=1
	Burst *uint32 `json:"burst,omitempty"`
	// Header limits only the requests that have a header.
	Header *RateLimitHeader `json:"header,omitempty"`
	// Caller is NAMESPACE/ACCOUNT, NAMESPACE/* or *. Each matching identity gets its own limit,
	// which the Envoy in front of each server enforces. It requires mTLS, and applies only to services.
	// +kubebuilder:validation:MaxLength=320
	Caller string `json:"caller,omitempty"`
	// Scope is Envoy, the default, or Region. With Region, the Envoys in front of a region's servers
	// share one count, which the replicas keep. It requires mTLS, and applies only to services.
	// +kubebuilder:validation:Enum=Envoy;Region
	Scope string `json:"scope,omitempty" protocol:"13"`
	// FailClosed refuses requests with status 503 while no replica answers. It requires the scope Region.
	FailClosed bool `json:"failClosed,omitempty"`
	// ResponseHeaders adds X-RateLimit-Limit, -Remaining and -Reset to the responses. The reset is in seconds from now.
	ResponseHeaders bool `json:"responseHeaders,omitempty" protocol:"17"`
}

// RateLimitHeader selects requests by a header.
type RateLimitHeader struct {
	// Name is the name of the header.
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name"`
	// Value is the exact value. Without it, each distinct value gets its own limit.
	// +kubebuilder:validation:MaxLength=256
	Value string `json:"value,omitempty"`
}
