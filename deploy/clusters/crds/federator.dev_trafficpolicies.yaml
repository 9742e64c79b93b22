---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: trafficpolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: TrafficPolicy
    listKind: TrafficPolicyList
    plural: trafficpolicies
    shortNames:
    - trafpol
    singular: trafficpolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.conditions[?(@.type=="Accepted")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Accepted")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          TrafficPolicy sets load balancing, retries, timeouts, circuit breaking, faults and rate limits
          for services and routes of its namespace, in the whole federation.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: Policy is the spec of a TrafficPolicy, both in files and
              as it is stored.
            properties:
              circuitBreaker:
                description: CircuitBreaker limits what each client has in progress.
                properties:
                  maxConnections:
                    description: MaxConnections limits the connections to the service.
                      Envoy allows at least one for each endpoint and worker thread.
                    format: int32
                    minimum: 1
                    type: integer
                  maxPendingRequests:
                    description: MaxPendingRequests limits the requests that wait
                      for a connection.
                    format: int32
                    minimum: 1
                    type: integer
                  maxRequests:
                    description: MaxRequests limits the concurrent requests.
                    format: int32
                    minimum: 1
                    type: integer
                  maxRequestsPerConnection:
                    description: |-
                      MaxRequestsPerConnection makes Envoy open a new connection after this many requests. It fails no request, and 1
                      turns keep-alive off.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              errorFailover:
                description: ErrorFailover moves traffic away from a locality with
                  a high error rate. It applies only to services.
                properties:
                  errorPercent:
                    description: ErrorPercent is the error rate above which a locality
                      can lose its traffic. The default is 50.
                    format: int32
                    maximum: 99
                    minimum: 1
                    type: integer
                  maxPause:
                    description: MaxPause limits the doubling, up to 1h. The default
                      is 5m, or the pause if that is longer.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  minRequests:
                    description: MinRequests is the number of requests that a decision
                      needs. The default is 20.
                    format: int32
                    maximum: 100000
                    minimum: 5
                    type: integer
                  pause:
                    description: |-
                      Pause is how long the breaker stays open before it lets requests through again, from 1s to 1h.
                      It doubles with each failure in a row. The default is 30s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  trialPercent:
                    description: TrialPercent is the share of the traffic that tests
                      a locality. The default is 10.
                    format: int32
                    maximum: 50
                    minimum: 1
                    type: integer
                  window:
                    description: Window is the longest period over which those requests
                      are counted, from 5s to 10m. The default is 30s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                type: object
              fault:
                description: Fault delays or fails a share of the requests until it
                  expires.
                properties:
                  abort:
                    description: Abort fails requests without sending them.
                    properties:
                      grpcStatus:
                        description: |-
                          GRPCStatus is the name of a gRPC status, such as UNAVAILABLE. Use it only for gRPC services. Envoy answers other
                          requests with an empty 200.
                        maxLength: 32
                        type: string
                      httpStatus:
                        description: |-
                          HTTPStatus is the status of the response. gRPC clients see the corresponding gRPC status,
                          such as UNAVAILABLE for 503.
                        format: int32
                        maximum: 599
                        minimum: 400
                        type: integer
                      percentage:
                        description: Percentage is the share of the requests that
                          fails, from 0.0001 to 100.
                        maximum: 100
                        minimum: 0
                        type: number
                    required:
                    - percentage
                    type: object
                  delay:
                    description: Delay holds requests back before they are sent.
                    properties:
                      fixedDelay:
                        description: FixedDelay is the length of the delay, up to
                          1h.
                        pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                        type: string
                      percentage:
                        description: Percentage is the share of the requests that
                          is delayed, from 0.0001 to 100.
                        maximum: 100
                        minimum: 0
                        type: number
                    required:
                    - fixedDelay
                    - percentage
                    type: object
                  duration:
                    description: |-
                      Duration ends the fault this long after the policy was last changed, at most 24h. Only
                      federator apply accepts it.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  expiresAt:
                    description: ExpiresAt ends the fault. It can be at most 24 hours
                      after the policy is written.
                    format: date-time
                    type: string
                type: object
                x-kubernetes-validations:
                - message: a fault requires expiresAt; duration is accepted only by
                    federator apply
                  rule: has(self.expiresAt) && !has(self.duration)
              fixedResponse:
                description: 'FixedResponse makes Envoy answer by itself: always,
                  or while the service is unavailable.'
                properties:
                  body:
                    description: Body is a text of at most 4,096 bytes.
                    maxLength: 4096
                    type: string
                  headers:
                    description: Headers are those of the response. The default of
                      Content-Type is text/plain.
                    items:
                      description: FixedHeader is a header of a [FixedResponse].
                      properties:
                        name:
                          description: Name is the name of the header.
                          maxLength: 256
                          type: string
                        value:
                          description: Value is its literal value.
                          maxLength: 256
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                  status:
                    description: Status is the HTTP status. A gRPC call gets the corresponding
                      gRPC status, with the body as its message.
                    format: int32
                    maximum: 599
                    minimum: 200
                    type: integer
                  when:
                    description: |-
                      When is Always, the default, or Unavailable. Unavailable means that the service has no endpoint, that none accepts a
                      connection, or that the circuit breaker overflows. It never replaces an answer of the service.
                    enum:
                    - Always
                    - Unavailable
                    type: string
                required:
                - status
                type: object
              loadBalancer:
                description: LoadBalancer chooses among the endpoints of a locality.
                properties:
                  consistentHash:
                    description: ConsistentHash sends the requests with the same header
                      or cookie to the same endpoint.
                    properties:
                      cookie:
                        description: Cookie is an HTTP cookie.
                        properties:
                          name:
                            description: Name is the name of the cookie.
                            maxLength: 256
                            type: string
                          path:
                            description: Path is the path of the cookie that Envoy
                              sets. The default is /.
                            maxLength: 256
                            type: string
                          ttl:
                            description: |-
                              TTL makes Envoy set the cookie, with this lifetime, if a request does not have it. With 0s
                              it sets a session cookie. Without a TTL the application must set the cookie.
                            pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                            type: string
                        required:
                        - name
                        type: object
                      header:
                        description: Header is the name of a request header, or of
                          gRPC metadata.
                        maxLength: 256
                        type: string
                    type: object
                  preferLocalCluster:
                    description: |-
                      PreferLocalCluster sends a caller to its own cluster while that has the capacity. It applies
                      only to services.
                    type: boolean
                  slowStart:
                    description: |-
                      SlowStart raises the share of a new endpoint gradually. It requires RoundRobin, LeastRequest
                      or BackendUtilization.
                    properties:
                      window:
                        description: Window is the time over which the endpoint's
                          weight rises from 10% to 100%.
                        pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                        type: string
                    required:
                    - window
                    type: object
                  type:
                    description: |-
                      Type is the algorithm. The default is ConsistentHash if consistentHash is set, and otherwise
                      RoundRobin. BackendUtilization weights endpoints by the load that they report with ORCA.
                    enum:
                    - RoundRobin
                    - LeastRequest
                    - Random
                    - ConsistentHash
                    - BackendUtilization
                    type: string
                type: object
              objective:
                description: |-
                  Objective says when the service counts as degraded, for its health and for the shipped alerts. It applies only to
                  services, and changes no request.
                properties:
                  errorStatuses:
                    description: |-
                      ErrorStatuses are the HTTP statuses from 400 to 499 that count as errors, besides those from 500. A gRPC error counts
                      if gRPC maps it to one of them.
                    items:
                      format: int32
                      maximum: 499
                      minimum: 400
                      type: integer
                    maxItems: 32
                    type: array
                  maxErrorPercent:
                    description: MaxErrorPercent is the share of the requests, or
                      of the TCP connections, that may fail. The default is 1.
                    maximum: 100
                    minimum: 0
                    type: number
                  maxLatency:
                    description: MaxLatency limits the 99th percentile of the latency,
                      from 1ms to 5m. Without it, health ignores the latency.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                type: object
              outlierDetection:
                description: OutlierDetection makes each client stop using endpoints
                  that fail its requests.
                properties:
                  baseEjectionTime:
                    description: |-
                      BaseEjectionTime is the length of the first ejection. Repeated ejections last longer, up to
                      ten times as long. The default is 30s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  consecutive5xxErrors:
                    description: Consecutive5xxErrors ejects an endpoint after this
                      many 5xx responses in a row.
                    format: int32
                    minimum: 1
                    type: integer
                  failurePercentage:
                    description: |-
                      FailurePercentage ejects an endpoint that fails at least this percentage of its requests in
                      one interval. gRPC clients count every status except OK as a failure.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  interval:
                    description: Interval is how often failure percentages are evaluated
                      and ejections end. The default is 10s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  maxEjectionPercent:
                    description: |-
                      MaxEjectionPercent limits the ejected share of the endpoints, counted over all regions. The
                      default is 100. gRPC clients use at most 50.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  minRequests:
                    description: |-
                      MinRequests is how many requests an endpoint must receive from the client in one interval
                      before failurePercentage applies. The default is 10.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              rateLimits:
                description: |-
                  RateLimits limit the requests through each Envoy, or in a whole region. A request must be within
                  every limit that applies to it.
                items:
                  description: |-
                    RateLimit limits the requests through each Envoy, or in a whole region. Requests over the limit get
                    status 429. Without Header and Caller it counts all requests.
                  properties:
                    burst:
                      description: Burst is the number of requests that is allowed
                        at once. The default is the value of requests.
                      format: int32
                      minimum: 1
                      type: integer
                    caller:
                      description: |-
                        Caller is NAMESPACE/ACCOUNT, NAMESPACE/* or *. Each matching identity gets its own limit,
                        which the Envoy in front of each server enforces. It requires mTLS, and applies only to services.
                      maxLength: 320
                      type: string
                    failClosed:
                      description: FailClosed refuses requests with status 503 while
                        no replica answers. It requires the scope Region.
                      type: boolean
                    header:
                      description: Header limits only the requests that have a header.
                      properties:
                        name:
                          description: Name is the name of the header.
                          maxLength: 256
                          type: string
                        value:
                          description: Value is the exact value. Without it, each
                            distinct value gets its own limit.
                          maxLength: 256
                          type: string
                      required:
                      - name
                      type: object
                    requests:
                      description: Requests is the number of requests that is allowed
                        in each unit of time.
                      format: int32
                      minimum: 1
                      type: integer
                    responseHeaders:
                      description: ResponseHeaders adds X-RateLimit-Limit, -Remaining
                        and -Reset to the responses. The reset is in seconds from
                        now.
                      type: boolean
                    scope:
                      description: |-
                        Scope is Envoy, the default, or Region. With Region, the Envoys in front of a region's servers
                        share one count, which the replicas keep. It requires mTLS, and applies only to services.
                      enum:
                      - Envoy
                      - Region
                      type: string
                    unit:
                      description: Unit is Second, Minute or Hour.
                      enum:
                      - Second
                      - Minute
                      - Hour
                      type: string
                  required:
                  - requests
                  - unit
                  type: object
                maxItems: 16
                type: array
              retry:
                description: Retry repeats failed requests.
                properties:
                  attempts:
                    description: |-
                      Attempts is the number of retries after the first try. The default is 2 if codes or grpcCodes are set, and otherwise 5,
                      or 1 for an ExternalService. gRPC clients make at most 4.
                    format: int32
                    maximum: 10
                    minimum: 0
                    type: integer
                  backoff:
                    description: |-
                      Backoff is the base of the pause before a retry. The pause is random, and doubles with each
                      retry. The default is 25ms.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  budget:
                    description: Budget limits the concurrent retries of each client.
                      It also limits the retries of unsent requests.
                    properties:
                      minConcurrency:
                        description: MinConcurrency is the number of concurrent retries
                          that is always allowed. The default is 3.
                        format: int32
                        minimum: 0
                        type: integer
                      percent:
                        description: Percent limits the concurrent retries to a percentage
                          of the active requests.
                        format: int32
                        maximum: 100
                        minimum: 0
                        type: integer
                    required:
                    - percent
                    type: object
                  codes:
                    description: Codes are the HTTP status codes that are retried.
                      504 includes a try that timed out or was reset.
                    items:
                      format: int32
                      maximum: 599
                      minimum: 400
                      type: integer
                    maxItems: 32
                    type: array
                  grpcCodes:
                    description: GRPCCodes are the gRPC status codes that are retried.
                      UNAVAILABLE includes a reset.
                    items:
                      enum:
                      - CANCELLED
                      - DEADLINE_EXCEEDED
                      - INTERNAL
                      - RESOURCE_EXHAUSTED
                      - UNAVAILABLE
                      type: string
                    maxItems: 5
                    type: array
                  maxBackoff:
                    description: MaxBackoff limits the pause. The default is ten times
                      the backoff.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                type: object
              targetRefs:
                description: TargetRefs are the services and routes of the policy's
                  namespace that it applies to.
                items:
                  description: TargetRef names a service or a route.
                  properties:
                    group:
                      description: Group is the API group of the kind. It can be left
                        out.
                      maxLength: 253
                      type: string
                    kind:
                      description: Kind is Service, ServiceImport, HTTPRoute or GRPCRoute.
                      enum:
                      - Service
                      - ServiceImport
                      - HTTPRoute
                      - GRPCRoute
                      type: string
                    name:
                      description: Name is the name of the service or route, without
                        its namespace.
                      maxLength: 253
                      minLength: 1
                      type: string
                    sectionName:
                      description: SectionName selects one named rule of a route.
                      maxLength: 253
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                type: array
              timeouts:
                description: Timeouts limit the duration of requests.
                properties:
                  backendRequest:
                    description: BackendRequest limits each try.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  request:
                    description: |-
                      Request limits a request with all of its retries, and also ends streams. The caller gets 504 or DEADLINE_EXCEEDED. The
                      default, 0s, means no limit.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                type: object
            required:
            - targetRefs
            type: object
          status:
            description: PolicyStatus says whether a policy is in effect.
            properties:
              conditions:
                description: Conditions include Accepted.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      default: ""
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
