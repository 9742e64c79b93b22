---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: edgepolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: EdgePolicy
    listKind: EdgePolicyList
    plural: edgepolicies
    shortNames:
    - edgepol
    singular: edgepolicy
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
          EdgePolicy authenticates, limits and adjusts the requests that enter through a Gateway. It applies
          only to this cluster.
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
            description: Policy is the spec of an EdgePolicy, both in files and in
              Kubernetes.
            properties:
              apiKeys:
                description: APIKeys requires a known API key.
                properties:
                  header:
                    description: Header is the request header that has the key. The
                      default is x-api-key. In Authorization, the key follows "Bearer
                      ".
                    maxLength: 256
                    type: string
                  sources:
                    description: Sources have the keys.
                    items:
                      description: KeySource has the keys of some consumers of one
                        tier. Exactly one of Secret, File and Digests is set.
                      properties:
                        digests:
                          additionalProperties:
                            type: string
                          description: Digests has the SHA-256 digest of each consumer's
                            key, in hexadecimal.
                          maxProperties: 10000
                          type: object
                        file:
                          description: File has lines of the form CONSUMER=KEY. federator
                            apply reads it, and stores only the digests.
                          maxLength: 1024
                          type: string
                        secret:
                          description: Secret is a Secret in the policy's namespace.
                            The name of each entry is a consumer, and its value the
                            key.
                          maxLength: 253
                          type: string
                        tier:
                          description: Tier is the tier of these consumers.
                          maxLength: 63
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: expected either secret or digests; file is accepted
                          only by federator apply
                        rule: has(self.secret) != has(self.digests) && !has(self.file)
                    maxItems: 16
                    minItems: 1
                    type: array
                required:
                - sources
                type: object
              cache:
                description: |-
                  Cache keeps responses in the gateway's memory for as long as their Cache-Control header allows. It is
                  experimental, and has no effect on a rule that authenticates its clients.
                type: object
              clientAddresses:
                description: ClientAddresses allows or denies clients by their IP
                  address.
                properties:
                  allow:
                    description: Allow lists addresses or networks. All other clients
                      get status 403.
                    items:
                      maxLength: 49
                      type: string
                    maxItems: 20000
                    minItems: 1
                    type: array
                  deny:
                    description: Deny lists addresses or networks whose clients get
                      status 403, even if they are allowed.
                    items:
                      maxLength: 49
                      type: string
                    maxItems: 20000
                    type: array
                type: object
              compression:
                description: |-
                  Compression compresses text, JSON, JavaScript, XML and all types that end in +json or +xml, with Brotli or gzip, for the
                  clients that accept it. It leaves responses under 256 bytes alone.
                type: object
              exempt:
                description: |-
                  Exempt lists the sections of wider policies that do not apply to the targets. It requires routes as targets. It also
                  marks a rule as public on purpose, so that its overlaps are not reported.
                items:
                  description: Section is the name of a section of a policy.
                  enum:
                  - jwt
                  - apiKeys
                  - externalAuth
                  - clientAddresses
                  - maxBodyBytes
                  - rateLimits
                  - externalProcessor
                  - compression
                  - requestID
                  - cache
                  - grpcWeb
                  - forwardingHeaders
                  type: string
                maxItems: 12
                type: array
              externalAuth:
                description: ExternalAuth asks a server whether each request may pass.
                properties:
                  backendRef:
                    description: BackendRef is the server. One in another namespace
                      requires a ReferenceGrant there.
                    properties:
                      group:
                        description: Group is the API group of the kind. It can be
                          left out.
                        maxLength: 253
                        type: string
                      kind:
                        description: Kind is Service or ServiceImport. The default
                          is Service.
                        maxLength: 63
                        type: string
                      name:
                        description: Name is the name of the service.
                        maxLength: 63
                        type: string
                      namespace:
                        description: Namespace is the namespace of the service. The
                          default is that of the policy.
                        maxLength: 63
                        type: string
                      port:
                        description: Port is required unless the service has exactly
                          one TCP port.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    type: object
                  beforeJWT:
                    description: BeforeJWT asks the server before tokens and API keys
                      are verified, so that it can start a login and supply the token.
                    type: boolean
                  dryRun:
                    description: DryRun asks the server and counts its decisions,
                      but lets every request pass.
                    type: boolean
                  forwardBody:
                    description: ForwardBody sends the body of the request to the
                      server too. The gateway waits for its end, so a gRPC stream
                      hangs.
                    properties:
                      maxSize:
                        description: MaxSize is the largest body, in bytes. A larger
                          one gets status 413. With 0, the server gets no body.
                        format: int32
                        maximum: 65535
                        type: integer
                    type: object
                  grpc:
                    description: GRPC has the settings of that protocol.
                    properties:
                      allowedHeaders:
                        description: AllowedHeaders are the client's headers that
                          the server gets. The default is all.
                        items:
                          maxLength: 256
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                  http:
                    description: HTTP has the settings of that protocol. Only status
                      200 allows a request, and after another 2xx the client gets
                      503.
                    properties:
                      allowedHeaders:
                        description: AllowedHeaders are the client's headers that
                          the server gets beside Host and Authorization. List Cookie
                          for sessions.
                        items:
                          maxLength: 256
                          type: string
                        maxItems: 64
                        type: array
                      allowedResponseHeaders:
                        description: |-
                          AllowedResponseHeaders are the server's headers that the backend gets. The client's own headers of these names are
                          removed. Write [] if the backend needs none; a missing list means the same, but gets a warning.
                        items:
                          maxLength: 256
                          type: string
                        maxItems: 64
                        type: array
                      fixedPath:
                        description: FixedPath replaces the path and the query of
                          the request in the check. It may have a query of its own.
                        maxLength: 1024
                        type: string
                      overrideHeaders:
                        description: |-
                          OverrideHeaders are further headers of the server that the backend gets. If the server omits one, the backend gets the
                          client's. List only credentials that the backend verifies, such as Authorization.
                        items:
                          maxLength: 256
                          type: string
                        maxItems: 64
                        type: array
                      path:
                        description: Path comes before the path of the request in
                          the check.
                        maxLength: 1024
                        type: string
                    type: object
                  protocol:
                    description: Protocol is HTTP, or GRPC for Envoy's ext_authz protocol.
                    enum:
                    - HTTP
                    - GRPC
                    type: string
                  timeout:
                    description: Timeout limits the check with its retries, from 10ms
                      to 1m. The default is 5s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                required:
                - backendRef
                - protocol
                type: object
              externalProcessor:
                description: ExternalProcessor lets your server change or answer the
                  requests that have passed all checks.
                properties:
                  backendRef:
                    description: BackendRef is the server. One in another namespace
                      requires a ReferenceGrant there.
                    properties:
                      group:
                        description: Group is the API group of the kind. It can be
                          left out.
                        maxLength: 253
                        type: string
                      kind:
                        description: Kind is Service or ServiceImport. The default
                          is Service.
                        maxLength: 63
                        type: string
                      name:
                        description: Name is the name of the service.
                        maxLength: 63
                        type: string
                      namespace:
                        description: Namespace is the namespace of the service. The
                          default is that of the policy.
                        maxLength: 63
                        type: string
                      port:
                        description: Port is required unless the service has exactly
                          one TCP port.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    type: object
                  failOpen:
                    description: FailOpen continues without the server if it fails.
                      By default the client gets status 503, or 504 after the timeout.
                    type: boolean
                  request:
                    description: 'Request is what the server gets: None, Headers (the
                      default), or Body, which includes the headers.'
                    enum:
                    - None
                    - Headers
                    - Body
                    type: string
                  response:
                    description: Response is the same for the response. The default
                      is None.
                    enum:
                    - None
                    - Headers
                    - Body
                    type: string
                  timeout:
                    description: Timeout limits the wait for each answer of the server,
                      from 10ms to 1m. The default is 5s.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                required:
                - backendRef
                type: object
              forwardingHeaders:
                description: ForwardingHeaders gives the backend X-Forwarded-Host,
                  X-Forwarded-Port and X-Real-IP.
                type: object
              grpcWeb:
                description: GRPCWeb translates the gRPC-Web calls of browsers to
                  gRPC.
                type: object
              jwt:
                description: JWT requires a valid JSON Web Token.
                properties:
                  claims:
                    description: Claims are conditions that must all hold.
                    items:
                      description: ClaimRule requires that a claim is one of some
                        strings, or is a list that has one of them.
                      properties:
                        name:
                          description: Name is the claim.
                          maxLength: 256
                          type: string
                        values:
                          description: Values are the accepted values. The values
                            true and false also match a Boolean claim.
                          items:
                            maxLength: 256
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                      required:
                      - name
                      - values
                      type: object
                    maxItems: 16
                    type: array
                  forwardClaims:
                    description: ForwardClaims sends claims to the backend as headers.
                      The client's own headers of these names are removed.
                    items:
                      description: ForwardedClaim copies a claim to a request header.
                      properties:
                        claim:
                          description: Claim is the claim.
                          maxLength: 256
                          type: string
                        header:
                          description: Header is the name of the header. Prefer one
                            that starts with x-verified-, which no client can set
                            on any route.
                          maxLength: 256
                          type: string
                      required:
                      - claim
                      - header
                      type: object
                    maxItems: 16
                    type: array
                  optional:
                    description: |-
                      Optional admits the requests without a token. An invalid token is still refused. With false and no providers, the
                      token of the nearest wider policy is required, even if it is optional there.
                    type: boolean
                  providers:
                    description: |-
                      Providers issue the tokens. A token of any of them is accepted. Without providers, the other fields apply to
                      the token that the nearest wider policy requires.
                    items:
                      description: Provider is an issuer of tokens.
                      properties:
                        anyAudience:
                          description: AnyAudience accepts the tokens that the issuer
                            made for any application.
                          type: boolean
                        audiences:
                          description: Audiences are the accepted values of the claim
                            aud. They are required, unless AnyAudience is set.
                          items:
                            maxLength: 256
                            type: string
                          maxItems: 16
                          type: array
                        cookie:
                          description: Cookie is a cookie that has the token, in addition
                            to the header.
                          maxLength: 256
                          type: string
                        header:
                          description: Header is the request header whose whole value
                            is the token. The default is Authorization, after "Bearer
                            ".
                          maxLength: 256
                          type: string
                        issuer:
                          description: Issuer must equal the claim iss.
                          maxLength: 256
                          minLength: 1
                          type: string
                        jwks:
                          description: JWKS has the issuer's public keys.
                          properties:
                            caCertificates:
                              description: |-
                                CACertificates are the authorities, in PEM, that verify the server of the URL. The default is those of the operating
                                system.
                              maxLength: 16384
                              type: string
                            inline:
                              description: Inline is the key set as JSON, of at most
                                32 KiB. It may have only public RSA, EC and Ed25519
                                keys.
                              maxLength: 32768
                              type: string
                            maxAge:
                              description: MaxAge is the longest time until a change
                                of the keys at the URL takes effect, from 3s to 24h.
                                The default is 1m.
                              pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                              type: string
                            url:
                              description: URL is an https URL with a host name. The
                                gateway fetches it, and keeps the last keys while
                                it fails.
                              maxLength: 1024
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: expected either url or inline
                            rule: has(self.url) != has(self.inline)
                        requireExpiration:
                          description: |-
                            RequireExpiration refuses the tokens without the claim exp, which are otherwise valid forever. The default of
                            "federator apply" is true. Kubernetes requires the field.
                          type: boolean
                      required:
                      - issuer
                      - jwks
                      type: object
                    maxItems: 4
                    type: array
                  scopes:
                    description: Scopes must all be in the token's claim scope or
                      scp.
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 16
                    type: array
                  tierClaim:
                    description: TierClaim is the claim that has the consumer's tier,
                      for rate limits. The consumer is the claim sub.
                    maxLength: 256
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'each provider needs either audiences, or anyAudience:
                    true to accept the tokens of other applications'
                  optionalOldSelf: true
                  rule: '!has(self.providers) || (oldSelf.hasValue() && has(oldSelf.value().providers)
                    && oldSelf.value().providers == self.providers) || self.providers.all(p,
                    (has(p.audiences) && size(p.audiences) > 0) != (has(p.anyAudience)
                    && p.anyAudience))'
                - message: 'each provider needs requireExpiration: true, or false
                    to accept tokens that never expire'
                  optionalOldSelf: true
                  rule: '!has(self.providers) || (oldSelf.hasValue() && has(oldSelf.value().providers)
                    && oldSelf.value().providers == self.providers) || self.providers.all(p,
                    has(p.requireExpiration))'
              loadBalancer:
                description: LoadBalancer describes a load balancer in front of the
                  gateway. It requires Gateways as targets.
                properties:
                  proxyProtocol:
                    description: ProxyProtocol requires a PROXY protocol header, of
                      version 1 or 2, on every connection.
                    type: boolean
                  trustedHops:
                    description: TrustedHops is the number of proxies in front of
                      the gateway that append to X-Forwarded-For.
                    format: int32
                    maximum: 8
                    minimum: 1
                    type: integer
                  trustedNetworks:
                    description: |-
                      TrustedNetworks are the addresses or networks of the proxies that append to X-Forwarded-For. The client is the last
                      address outside them. Other peers can connect too, and are their own clients.
                    items:
                      maxLength: 49
                      type: string
                    maxItems: 256
                    type: array
                type: object
              maxBodyBytes:
                description: |-
                  MaxBodyBytes limits the body of a request. A larger one gets status 413. The gateway does not buffer the body, so the
                  backend may see its beginning. The limit covers a whole gRPC stream, and no WebSocket.
                format: int32
                minimum: 1
                type: integer
              preserve:
                description: Preserve passes on the spellings that a gateway otherwise
                  changes. It requires Gateways as targets.
                properties:
                  escapedSlashes:
                    description: EscapedSlashes keeps %2F and %5C in a path. By default
                      the client is redirected to the decoded path.
                    type: boolean
                  headersWithUnderscores:
                    description: HeadersWithUnderscores keeps the request headers
                      whose names have an underscore. By default they are dropped.
                    type: boolean
                  repeatedSlashes:
                    description: RepeatedSlashes keeps // in a path. By default the
                      slashes are merged.
                    type: boolean
                type: object
              rateLimits:
                description: RateLimits limit the requests through all gateways of
                  a region. A request must be within every limit.
                items:
                  description: RateLimit limits the requests through all gateways
                    of a region. Requests over the limit get status 429.
                  properties:
                    claim:
                      description: Claim is the claim of a limit per Claim.
                      maxLength: 256
                      type: string
                    failClosed:
                      description: FailClosed refuses requests with status 503 while
                        no replica answers. By default they pass.
                      type: boolean
                    header:
                      description: Header is the header of a limit per Header. One
                        of jwt.forwardClaims or apiKeys counts by its verified value.
                      maxLength: 256
                      type: string
                    per:
                      description: |-
                        Per gives each consumer, tier, client address, or value of a claim or header its own count. The requests without such a
                        value share one count, and so do all requests by default. An IPv6 client is its /64 network.
                      enum:
                      - Consumer
                      - Tier
                      - Claim
                      - Header
                      - ClientAddress
                      type: string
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
                    tiers:
                      description: Tiers set other numbers of requests for the consumers
                        of some tiers, who are counted separately.
                      items:
                        description: TierLimit is the rate limit of one tier.
                        properties:
                          name:
                            description: Name is the name of the tier.
                            maxLength: 63
                            type: string
                          requests:
                            description: Requests is the number of requests that is
                              allowed in each unit of time.
                            format: int32
                            minimum: 1
                            type: integer
                        required:
                        - name
                        - requests
                        type: object
                      maxItems: 16
                      type: array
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
                maxItems: 8
                type: array
              requestID:
                description: |-
                  RequestID gives each request a new UUID, which replaces one that the client has sent. The backend and the client both
                  receive it.
                properties:
                  header:
                    description: Header has the ID in the request and in the response.
                      The default is x-request-id.
                    maxLength: 256
                    type: string
                type: object
              rewrite:
                description: Rewrite changes the path that the backend gets, in place
                  of a URLRewrite filter. It requires routes as targets.
                properties:
                  pattern:
                    description: Pattern is a regular expression for the whole path,
                      without the query. It may start with (?i). Other paths stay
                      unchanged.
                    maxLength: 1024
                    type: string
                  substitution:
                    description: Substitution is the new path. It starts with a slash,
                      and $1 to $9 stand for the pattern's groups.
                    maxLength: 1024
                    type: string
                required:
                - pattern
                - substitution
                type: object
              routesMay:
                description: RoutesMay says what the policies of routes may do. It
                  requires Gateways as targets.
                properties:
                  cache:
                    description: Cache lets routes turn the cache on. All routes share
                      its memory, which has no limit.
                    type: boolean
                  exempt:
                    description: Exempt lists the restrictions of this policy from
                      which a route may exempt itself.
                    items:
                      description: Section is the name of a section of a policy.
                      enum:
                      - jwt
                      - apiKeys
                      - externalAuth
                      - clientAddresses
                      - maxBodyBytes
                      - rateLimits
                      - externalProcessor
                      - compression
                      - requestID
                      - cache
                      - grpcWeb
                      - forwardingHeaders
                      type: string
                    maxItems: 12
                    type: array
                  upgrades:
                    description: Upgrades are the protocols that routes may allow.
                      On other routes they get status 403.
                    items:
                      maxLength: 40
                      type: string
                    maxItems: 4
                    type: array
                type: object
              targetRefs:
                description: TargetRefs are the Gateways and routes of the policy's
                  namespace that it applies to.
                items:
                  description: TargetRef names a Gateway, a route or one of its rules.
                  properties:
                    group:
                      description: Group is the API group of the kind. It can be left
                        out.
                      maxLength: 253
                      type: string
                    kind:
                      description: Kind is Gateway, HTTPRoute or GRPCRoute.
                      enum:
                      - Gateway
                      - HTTPRoute
                      - GRPCRoute
                      type: string
                    name:
                      description: Name is the name of the Gateway or route, without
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
              upgrades:
                description: |-
                  Upgrades are further protocols for the header Upgrade, in lower case. The Gateway must list them in routesMay.
                  They add to those of wider policies, but [] removes those.
                items:
                  maxLength: 40
                  type: string
                maxItems: 4
                type: array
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
