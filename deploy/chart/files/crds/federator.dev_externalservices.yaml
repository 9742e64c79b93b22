---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: externalservices.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: ExternalService
    listKind: ExternalServiceList
    plural: externalservices
    shortNames:
    - extsvc
    singular: externalservice
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.hosts
      name: Hosts
      type: string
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
          ExternalService declares a service outside the federation under its real host names, for the sidecars of its
          namespace. It applies only to this cluster.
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
            description: Spec is the spec of an ExternalService.
            properties:
              accessLog:
                description: AccessLog makes sidecars log each request or connection.
                properties:
                  errorsOnly:
                    description: ErrorsOnly logs only failed requests and connections.
                    type: boolean
                type: object
              circuitBreaker:
                description: CircuitBreaker limits what each sidecar has in progress
                  with one host name.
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
              fault:
                description: Fault delays or fails a share of the requests until it
                  expires. It applies to ports of HTTP.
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
              hosts:
                description: |-
                  Hosts are the names that programs use, such as api.payments.example. A wildcard such as *.storage.example
                  requires that every port has the protocol TLS.
                items:
                  maxLength: 200
                  pattern: ^(\*\.)?([a-z0-9_]([-a-z0-9_]*[a-z0-9_])?\.)+[a-z]([-a-z0-9_]*[a-z0-9])?$
                  type: string
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              networks:
                description: |-
                  Networks contain all addresses of the hosts. With them, sidecars do not inspect the connections to other
                  addresses. They are written as 203.0.113.0/24, or as a single address.
                items:
                  maxLength: 49
                  type: string
                  x-kubernetes-validations:
                  - message: expected an IP address, or a network such as 203.0.113.0/24
                      whose host bits are zero
                    rule: isIP(self) || isCIDR(self) && [cidr(self)] == [cidr(self).masked()]
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              outlierDetection:
                description: |-
                  OutlierDetection makes a sidecar fail the requests to a host name at once while that keeps failing.
                  It applies to ports of HTTP.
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
              ports:
                description: Ports are those that programs dial.
                items:
                  description: Port is a port that programs dial.
                  properties:
                    port:
                      description: Port is its number.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    protocol:
                      description: Protocol is HTTP, TLS or TCP.
                      enum:
                      - HTTP
                      - TLS
                      - TCP
                      type: string
                    tls:
                      description: TLS makes the sidecar send the program's plain
                        HTTP over TLS, and verify the server.
                      properties:
                        caCertificates:
                          description: CACertificates are the trusted authorities
                            in PEM. The default is those of the sidecar's operating
                            system.
                          maxLength: 16384
                          type: string
                        clientCertificateRef:
                          description: ClientCertificateRef is the certificate that
                            the sidecar presents. The requests of a sidecar without
                            it fail.
                          properties:
                            name:
                              description: |-
                                Name is a Secret in the pod's annotation federator.dev/client-certificates, or on a machine a name of
                                "run --client-certificate".
                              pattern: ^[a-z0-9]([-a-z0-9.]{0,126}[a-z0-9])?$
                              type: string
                          required:
                          - name
                          type: object
                        port:
                          description: Port is the server's port for TLS. The default
                            is 443.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                      type: object
                  required:
                  - port
                  - protocol
                  type: object
                  x-kubernetes-validations:
                  - message: tls requires the protocol HTTP
                    rule: '!has(self.tls) || self.protocol == ''HTTP'''
                maxItems: 8
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - port
                - protocol
                x-kubernetes-list-type: map
              retry:
                description: Retry repeats failed requests. On a port of TLS or TCP,
                  only failed connections are repeated.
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
              timeouts:
                description: Timeouts limit connections and requests.
                properties:
                  backendRequest:
                    description: BackendRequest limits each try.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  connect:
                    description: Connect limits each attempt to connect, including
                      a TLS handshake of the sidecar. The default is 10s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  idle:
                    description: Idle closes a connection of TLS or TCP that has carried
                      no data for this long. By default it stays open.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  request:
                    description: |-
                      Request limits a request with all of its retries, and also ends streams. The caller gets 504 or DEADLINE_EXCEEDED. The
                      default, 0s, means no limit.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                type: object
              via:
                description: Via is the name of an EgressGateway. The calls then leave
                  only through that gateway, and fail if it cannot carry them.
                pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                type: string
            required:
            - hosts
            - ports
            type: object
            x-kubernetes-validations:
            - message: a wildcard requires that every port has the protocol TLS, which
                is only passed through
              rule: self.ports.all(p, p.protocol == 'TLS') || !self.hosts.exists(h,
                h.startsWith('*'))
            - message: with via, a TCP port requires networks
              rule: '!has(self.via) || self.ports.all(p, p.protocol != ''TCP'') ||
                has(self.networks) && size(self.networks) > 0'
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
        x-kubernetes-validations:
        - message: the name must be a DNS label, as that of a Service is
          rule: self.metadata.name.size() <= 63 && !self.metadata.name.contains('.')
    served: true
    storage: true
    subresources:
      status: {}
