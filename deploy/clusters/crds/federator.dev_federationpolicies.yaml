---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: federationpolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: FederationPolicy
    listKind: FederationPolicyList
    plural: federationpolicies
    shortNames:
    - fedpol
    singular: federationpolicy
  scope: Cluster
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
          FederationPolicy has defaults for mTLS, access, egress, telemetry and traffic. It applies to all
          clusters of the federation, so let only the federation's admins write it.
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
            description: FederationSpec is the spec of a FederationPolicy. It has
              at least one of the sections mtls, access, egress, telemetry and traffic.
            properties:
              access:
                description: Access is an AccessPolicy for every service. It has no
                  targetRefs.
                properties:
                  allow:
                    description: |-
                      Allow lists the requests that are allowed, in addition to those that other policies for the
                      service allow. All other requests are denied.
                    items:
                      description: Rule matches the requests that meet all of its
                        conditions. The entries of a list are alternatives.
                      properties:
                        callers:
                          description: Callers are workloads, each as NAMESPACE/ACCOUNT,
                            NAMESPACE/*, a SPIFFE ID, or * for all.
                          items:
                            description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*,
                              the SPIFFE ID of a workload, or * for every workload.
                            maxLength: 600
                            pattern: ^(\*|(spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/(\*|[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?))$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        exceptCallers:
                          description: ExceptCallers are workloads that the rule does
                            not match.
                          items:
                            description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*,
                              the SPIFFE ID of a workload, or * for every workload.
                            maxLength: 600
                            pattern: ^(\*|(spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/(\*|[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?))$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        grpcMethods:
                          description: |-
                            GRPCMethods are gRPC methods, each as PACKAGE.SERVICE/METHOD or PACKAGE.SERVICE/*. In a rule
                            that also has paths, a request must match an entry of either list.
                          items:
                            maxLength: 256
                            pattern: ^/?[A-Za-z_][A-Za-z0-9_.]*/([A-Za-z_][A-Za-z0-9_]*|\*)$
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        methods:
                          description: Methods are HTTP methods in upper case. Every
                            gRPC call is a POST. GET does not include HEAD.
                          items:
                            pattern: ^[A-Z][-A-Z]{0,31}$
                            type: string
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        name:
                          description: Name identifies the rule in explanations.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        paths:
                          description: |-
                            Paths are HTTP paths without a query. A final /* matches the path before it and everything
                            below. Elsewhere, * stands for one segment.
                          items:
                            maxLength: 256
                            pattern: ^(/([-A-Za-z0-9._~:@!$&'()+,=]+|\*))*/?$
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        ports:
                          description: Ports are port numbers of the service, not
                            those of its endpoints.
                          items:
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: 'expected at least one condition; callers: [''*'']
                          matches every workload'
                        rule: has(self.callers) || has(self.exceptCallers) || has(self.ports)
                          || has(self.methods) || has(self.paths) || has(self.grpcMethods)
                    maxItems: 32
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  defaultDeny:
                    description: DefaultDeny denies every request that no allow rule
                      matches. Allow rules imply it.
                    type: boolean
                  deny:
                    description: Deny lists the requests that are denied, even if
                      an allow rule matches them.
                    items:
                      description: Rule matches the requests that meet all of its
                        conditions. The entries of a list are alternatives.
                      properties:
                        callers:
                          description: Callers are workloads, each as NAMESPACE/ACCOUNT,
                            NAMESPACE/*, a SPIFFE ID, or * for all.
                          items:
                            description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*,
                              the SPIFFE ID of a workload, or * for every workload.
                            maxLength: 600
                            pattern: ^(\*|(spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/(\*|[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?))$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        exceptCallers:
                          description: ExceptCallers are workloads that the rule does
                            not match.
                          items:
                            description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*,
                              the SPIFFE ID of a workload, or * for every workload.
                            maxLength: 600
                            pattern: ^(\*|(spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/(\*|[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?))$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        grpcMethods:
                          description: |-
                            GRPCMethods are gRPC methods, each as PACKAGE.SERVICE/METHOD or PACKAGE.SERVICE/*. In a rule
                            that also has paths, a request must match an entry of either list.
                          items:
                            maxLength: 256
                            pattern: ^/?[A-Za-z_][A-Za-z0-9_.]*/([A-Za-z_][A-Za-z0-9_]*|\*)$
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        methods:
                          description: Methods are HTTP methods in upper case. Every
                            gRPC call is a POST. GET does not include HEAD.
                          items:
                            pattern: ^[A-Z][-A-Z]{0,31}$
                            type: string
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        name:
                          description: Name identifies the rule in explanations.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        paths:
                          description: |-
                            Paths are HTTP paths without a query. A final /* matches the path before it and everything
                            below. Elsewhere, * stands for one segment.
                          items:
                            maxLength: 256
                            pattern: ^(/([-A-Za-z0-9._~:@!$&'()+,=]+|\*))*/?$
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        ports:
                          description: Ports are port numbers of the service, not
                            those of its endpoints.
                          items:
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: 'expected at least one condition; callers: [''*'']
                          matches every workload'
                        rule: has(self.callers) || has(self.exceptCallers) || has(self.ports)
                          || has(self.methods) || has(self.paths) || has(self.grpcMethods)
                    maxItems: 32
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  dryRun:
                    description: DryRun reports what the policy would deny, and does
                      not enforce it.
                    type: boolean
                  pathParsing:
                    description: |-
                      PathParsing says how the servers read paths, for the paths in this policy's rules. Without it, a
                      path with an encoded slash or a semicolon matches every deny rule with paths, and no allow rule.
                    properties:
                      percentEncoding:
                        description: |-
                          PercentEncoding is DecodeSegments if the server splits a path at its slashes and then decodes each
                          segment once, so that %2F is part of a name. It is DecodePath if the server decodes the whole path
                          once, so that %2F separates segments.
                        enum:
                        - DecodeSegments
                        - DecodePath
                        type: string
                      semicolons:
                        description: |-
                          Semicolons is Literal if a semicolon is part of a name. It is Parameters if the server ignores the
                          rest of the segment, as in /cart;jsessionid=1.
                        enum:
                        - Literal
                        - Parameters
                        type: string
                    type: object
                  targetRefs:
                    description: |-
                      TargetRefs are the services that the policy governs. Without them it governs every service
                      of the namespace.
                    items:
                      description: TargetRef names a service in the policy's namespace.
                      properties:
                        group:
                          description: Group is the API group of the kind, and may
                            be left out.
                          enum:
                          - ""
                          - core
                          - multicluster.x-k8s.io
                          type: string
                        kind:
                          description: Kind is Service or ServiceImport. Both mean
                            the same.
                          enum:
                          - Service
                          - ServiceImport
                          type: string
                        name:
                          description: Name is the name of the service.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - kind
                      - name
                      type: object
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
                x-kubernetes-validations:
                - message: a default has no targetRefs
                  rule: '!has(self.targetRefs)'
                - message: 'expected allow rules, deny rules or defaultDeny: true'
                  rule: has(self.allow) || has(self.deny) || (has(self.defaultDeny)
                    && self.defaultDeny)
              egress:
                description: Egress is an EgressPolicy for the pods and machines of
                  every namespace.
                properties:
                  allow:
                    description: Allow lists the connections that are allowed, in
                      addition to those that other policies of the namespace allow.
                    items:
                      description: Rule allows the connections to some ports of some
                        networks, or to some external services.
                      properties:
                        externalServices:
                          description: ExternalServices are the names of ExternalServices
                            in the namespace, or "*" for all of them.
                          items:
                            pattern: ^(\*|[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        networks:
                          description: Networks are written as 203.0.113.0/24 or 2001:db8::/32,
                            or as a single address. 0.0.0.0/0 does not include IPv6.
                          items:
                            maxLength: 49
                            type: string
                            x-kubernetes-validations:
                            - message: expected an IP address, or a network such as
                                203.0.113.0/24 whose host bits are zero; for a host
                                name, declare an ExternalService
                              rule: isIP(self) || isCIDR(self) && [cidr(self)] ==
                                [cidr(self).masked()]
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        ports:
                          description: Ports are TCP ports. Without them, all ports
                            are allowed.
                          items:
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: expected either networks or externalServices
                        rule: has(self.networks) != has(self.externalServices)
                      - message: ports requires networks; an ExternalService lists
                          its own ports
                        rule: has(self.networks) || !has(self.ports)
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  defaultDeny:
                    description: DefaultDeny denies every TCP connection to the outside
                      that no allow rule matches. Allow rules imply it.
                    type: boolean
                  dryRun:
                    description: DryRun reports what the policy would deny, and does
                      not enforce it.
                    type: boolean
                type: object
              exceptNamespaces:
                description: ExceptNamespaces are those to which the policy does not
                  apply.
                items:
                  maxLength: 63
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              final:
                description: |-
                  Final forbids narrower policies to exempt anything from mtls, to allow more than access and egress do, and to replace
                  telemetry and traffic.
                type: boolean
              mtls:
                description: MTLS requires mutual TLS of the callers of every sidecar
                  and xDS server.
                properties:
                  exempt:
                    description: Exempt lists the services and ports that still accept
                      plaintext.
                    items:
                      description: Exemption selects a service, some ports of it,
                        or some ports of every service.
                      properties:
                        ports:
                          description: |-
                            Ports are port numbers of the service. Without a service they also select the declared ports of pods to which no Service
                            leads.
                          items:
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        service:
                          description: Service is NAME in a NamespacePolicy, and NAMESPACE/NAME
                            in a FederationPolicy.
                          maxLength: 127
                          minLength: 1
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: expected a service, ports or both
                        rule: has(self.service) || has(self.ports)
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  mode:
                    description: Mode is Strict or, for a namespace, Permissive. Without
                      it, a namespace keeps the mode of the federation.
                    enum:
                    - Strict
                    - Permissive
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'expected mode: Strict'
                  rule: has(self.mode) && self.mode == 'Strict'
                - message: expected a mode or exempt
                  rule: has(self.mode) || has(self.exempt)
              regions:
                description: |-
                  Regions limit the policy to the Envoys and gRPC programs that run there: the servers for mtls and access, the callers
                  for egress and traffic, and both for telemetry. Without them it applies in all regions, also in those that join later.
                items:
                  maxLength: 63
                  type: string
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              telemetry:
                description: Telemetry applies to the services without a TelemetryPolicy.
                properties:
                  accessLog:
                    description: AccessLog writes a line of JSON to Envoy's standard
                      output for each request or connection.
                    properties:
                      errorsOnly:
                        description: ErrorsOnly logs only failed requests and connections.
                        type: boolean
                    type: object
                  tracing:
                    description: Tracing sends spans to an OpenTelemetry collector.
                    properties:
                      b3:
                        description: B3 also writes Zipkin's B3 headers, and reads
                          them from a request without a traceparent header.
                        type: boolean
                      collector:
                        description: Collector receives the spans by OTLP over gRPC.
                        properties:
                          address:
                            description: Address is HOST:PORT. Each Envoy resolves
                              the host itself, and connects in plaintext.
                            maxLength: 259
                            type: string
                          service:
                            description: Service is a service of the federation, as
                              NAME.NAMESPACE:PORT.
                            maxLength: 133
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: expected either a service or an address
                          rule: has(self.service) != has(self.address)
                      samplingPercentage:
                        description: |-
                          SamplingPercentage is the share of the requests without a trace context that start a sampled
                          trace: 0, or from 0.01 to 100. The default is 1. Other requests keep their caller's decision.
                        maximum: 100
                        minimum: 0
                        type: number
                    required:
                    - collector
                    type: object
                type: object
              traffic:
                description: Traffic has sections of a TrafficPolicy. Each applies
                  to the services whose own policies lack it.
                properties:
                  circuitBreaker:
                    description: CircuitBreaker limits what each client has in progress.
                    properties:
                      maxConnections:
                        description: MaxConnections limits the connections to the
                          service. Envoy allows at least one for each endpoint and
                          worker thread.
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
                  loadBalancer:
                    description: LoadBalancer chooses among the endpoints of a locality.
                    properties:
                      consistentHash:
                        description: ConsistentHash sends the requests with the same
                          header or cookie to the same endpoint.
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
                            description: Header is the name of a request header, or
                              of gRPC metadata.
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
                    description: Objective says when a service counts as degraded.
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
                        description: MaxErrorPercent is the share of the requests,
                          or of the TCP connections, that may fail. The default is
                          1.
                        maximum: 100
                        minimum: 0
                        type: number
                      maxLatency:
                        description: MaxLatency limits the 99th percentile of the
                          latency, from 1ms to 5m. Without it, health ignores the
                          latency.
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
                        description: Consecutive5xxErrors ejects an endpoint after
                          this many 5xx responses in a row.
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
                        description: Interval is how often failure percentages are
                          evaluated and ejections end. The default is 10s.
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
                        description: Budget limits the concurrent retries of each
                          client. It also limits the retries of unsent requests.
                        properties:
                          minConcurrency:
                            description: MinConcurrency is the number of concurrent
                              retries that is always allowed. The default is 3.
                            format: int32
                            minimum: 0
                            type: integer
                          percent:
                            description: Percent limits the concurrent retries to
                              a percentage of the active requests.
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
                        description: GRPCCodes are the gRPC status codes that are
                          retried. UNAVAILABLE includes a reset.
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
                        description: MaxBackoff limits the pause. The default is ten
                          times the backoff.
                        pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                        type: string
                    type: object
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
                type: object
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
