---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: resolutionpolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: ResolutionPolicy
    listKind: ResolutionPolicyList
    plural: resolutionpolicies
    shortNames:
    - respol
    singular: resolutionpolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.service
      name: Service
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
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
          ResolutionPolicy says how one service of its namespace is resolved, in every region of the federation. If several clusters have
          one for the service, the oldest takes effect, until you edit another cluster's copy. An operator's policy for the service comes
          before all of them.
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
            description: Spec is what the policy says.
            properties:
              capacity:
                description: Capacity limits the traffic that a zone gets while other
                  zones or regions have room.
                properties:
                  load:
                    description: Load takes the demand that is neither reported nor
                      declared from Prometheus.
                    properties:
                      prometheus:
                        description: Prometheus is the name that an operator has given
                          to a server in each region.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      query:
                        description: Query is a PromQL expression with one value.
                          $region stands for the name of the region.
                        maxLength: 1024
                        minLength: 1
                        type: string
                    required:
                    - prometheus
                    - query
                    type: object
                  requestsPerEndpoint:
                    description: RequestsPerEndpoint is the number of requests per
                      second that an endpoint with the weight 1 should get at most.
                    format: int32
                    maximum: 1000000
                    minimum: 1
                    type: integer
                  unreportedDemand:
                    description: |-
                      UnreportedDemand is the traffic of clients that send no load reports, such as those of DNS and kube-proxy. It is added to
                      the measured demand.
                    items:
                      description: UnreportedDemand is the traffic of the clients
                        in one region or zone that send no load reports.
                      properties:
                        from:
                          description: From is the region ("us-west") or the zone
                            ("us-west/a") of the clients.
                          maxLength: 127
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(/[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$
                          type: string
                        requestsPerSecond:
                          description: RequestsPerSecond is the rate of all those
                            clients together.
                          format: int32
                          maximum: 1000000000
                          minimum: 1
                          type: integer
                      required:
                      - from
                      - requestsPerSecond
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - from
                    x-kubernetes-list-type: map
                required:
                - requestsPerEndpoint
                type: object
              closeConnections:
                description: |-
                  CloseConnections makes machines close the kept connections of an endpoint that is evacuated, drilled or in maintenance.
                  Pods need the node daemon.
                type: boolean
              failback:
                description: Failback delays the return of traffic to a locality that
                  has failed. By default, traffic returns as soon as it recovers.
                properties:
                  after:
                    description: After is how long the locality must have been healthy
                      before traffic returns, from 1s to 24h.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                    x-kubernetes-validations:
                    - message: expected 1s to 24h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('24h')
                  manual:
                    description: Manual keeps traffic away until an operator returns
                      it.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'expected either after, or manual: true'
                  rule: has(self.after) != (has(self.manual) && self.manual)
              failoverRegions:
                description: FailoverRegions are the only regions that may ever get
                  traffic. The default is all regions.
                items:
                  description: 'Label is a DNS label: the name of a region, a zone,
                    a gate or a service.'
                  maxLength: 63
                  minLength: 1
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: expected each name once
                  rule: self.all(x, self.exists_one(y, x == y))
              fixedOrder:
                description: |-
                  FixedOrder ranks the regions of the order before the client's own, so that one
                  region is active for all clients and the others stand by.
                type: boolean
              ignoreCallers:
                description: |-
                  IgnoreCallers are networks, such as 10.0.9.0/24, whose connections machines neither report nor close. It is for
                  monitoring, which calls each endpoint by its address.
                items:
                  maxLength: 49
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              inherit:
                description: Inherit says whether the fields that this policy does
                  not set come from the default policy. The default is true.
                type: boolean
              outsideTraffic:
                description: OutsideTraffic lets your DNS provider or CDN ask each
                  region whether it should take the service's traffic. It is off by
                  default.
                properties:
                  providerDelay:
                    description: |-
                      ProviderDelay is how long the provider needs to move the users, including the TTL of its answers, from 1s to 24h. The
                      default is 2m30s.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                    x-kubernetes-validations:
                    - message: expected 1s to 24h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('24h')
                  regions:
                    description: Regions are those to which the provider can send
                      users. The default is all regions.
                    items:
                      description: 'Label is a DNS label: the name of a region, a
                        zone, a gate or a service.'
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: expected at least two regions, or none for all
                      rule: self.size() != 1
                    - message: expected each name once
                      rule: self.all(x, self.exists_one(y, x == y))
                type: object
              overprovisioningPercent:
                description: |-
                  OverprovisioningPercent says how many endpoints may fail before traffic spills over to the next priority. The default is
                  140.
                format: int32
                maximum: 1000
                minimum: 100
                type: integer
              panicThresholdPercent:
                description: |-
                  PanicThresholdPercent is the share of available endpoints below which health is ignored. By default, it is ignored
                  only while no endpoint is available. 0 turns panic mode off.
                format: int32
                maximum: 100
                minimum: 0
                type: integer
              ramp:
                description: Ramp is how long recovered endpoints take to get their
                  full share, from 0s to 10m. The default is 10s, or 0s with fixedOrder.
                maxLength: 16
                pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                type: string
                x-kubernetes-validations:
                - message: expected 0s to 10m
                  rule: duration(self) <= duration('10m')
              regionGroups:
                description: |-
                  RegionGroups are lists of regions that share a failover, in proportion to their available endpoints. A group has the
                  position of its best region. A client's own region stays first.
                items:
                  description: Labels is a list of names, each once.
                  items:
                    description: 'Label is a DNS label: the name of a region, a zone,
                      a gate or a service.'
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: atomic
                  x-kubernetes-validations:
                  - message: expected each name once
                    rule: self.all(x, self.exists_one(y, x == y))
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: expected at least two regions in each group
                  rule: self.all(g, g.size() >= 2)
              regionOrder:
                description: |-
                  RegionOrder is the order of the regions after the client's own. Regions that it
                  does not name follow by measured round-trip time.
                items:
                  description: 'Label is a DNS label: the name of a region, a zone,
                    a gate or a service.'
                  maxLength: 63
                  minLength: 1
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: expected each name once
                  rule: self.all(x, self.exists_one(y, x == y))
              regionOrderFrom:
                description: RegionOrderFrom is the order for clients of one region,
                  instead of RegionOrder.
                items:
                  description: RegionOrderFrom is an order of regions for clients
                    of one region.
                  properties:
                    from:
                      description: From is the region of the clients.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    order:
                      description: Order is the order of the regions after that.
                      items:
                        description: 'Label is a DNS label: the name of a region,
                          a zone, a gate or a service.'
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                      x-kubernetes-validations:
                      - message: expected each name once
                        rule: self.all(x, self.exists_one(y, x == y))
                  required:
                  - from
                  - order
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - from
                x-kubernetes-list-type: map
              safety:
                description: Safety is what must remain of the service during drills
                  and evacuations.
                properties:
                  gates:
                    description: Gates have to be open while a drill touches the service.
                    items:
                      description: 'Label is a DNS label: the name of a region, a
                        zone, a gate or a service.'
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: expected each name once
                      rule: self.all(x, self.exists_one(y, x == y))
                  minEndpointsPercent:
                    description: MinEndpointsPercent is how much of all endpoints
                      has to be left serving.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  minRegions:
                    description: MinRegions is how many regions have to be left serving.
                    format: int32
                    maximum: 256
                    minimum: 0
                    type: integer
                type: object
              service:
                description: |-
                  Service is the name of the service, in the namespace of the policy. It cannot be changed, because the oldest policy of a
                  service takes effect.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
                x-kubernetes-validations:
                - message: 'a policy stays with its service: delete it and create
                    another'
                  rule: self == oldSelf
              singleWriter:
                description: SingleWriter gives all traffic to one region, the primary.
                  The service's check must pass only on a server that takes writes.
                type: boolean
              skipProbes:
                description: SkipProbes keeps "federator check --probe" from connecting
                  to the service's endpoints. Health checks go on.
                type: boolean
              spreadWithin:
                description: |-
                  SpreadWithin lets the nearest region share a failover with those whose round-trip time is at most this much longer, from
                  1ms to 1s.
                maxLength: 16
                pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                type: string
                x-kubernetes-validations:
                - message: expected 1ms to 1s
                  rule: duration(self) >= duration('1ms') && duration(self) <= duration('1s')
              testRequest:
                description: TestRequest is a harmless request or connection, which
                  each region sends to the service during a drill.
                properties:
                  contains:
                    description: Contains is a text that the body of the response
                      must have, or without a path the server's greeting.
                    maxLength: 256
                    type: string
                  path:
                    description: Path begins with a slash, and may have a query. Without
                      it, the test only opens a connection.
                    maxLength: 256
                    pattern: ^/[!-~]*$
                    type: string
                  port:
                    description: Port is the number of a TCP port of the service.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  timeout:
                    description: Timeout is how long the whole request may take, from
                      10ms to 5s. The default is 2s.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                    x-kubernetes-validations:
                    - message: expected 10ms to 5s
                      rule: duration(self) >= duration('10ms') && duration(self) <=
                        duration('5s')
                  tls:
                    description: TLS makes the request use TLS. The server's certificate
                      is not verified.
                    type: boolean
                required:
                - port
                type: object
              weights:
                description: Weights are the relative weights of regions and zones.
                  At least one must be above 0.
                items:
                  description: Weight is the weight of a region or a zone.
                  properties:
                    place:
                      description: Place is a region ("us-west") or a zone ("us-west/a").
                      maxLength: 127
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(/[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$
                      type: string
                    weight:
                      description: Weight is relative to the others; 0 takes the place
                        out.
                      format: int32
                      maximum: 1000000
                      minimum: 0
                      type: integer
                  required:
                  - place
                  - weight
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - place
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: expected one weight above 0 at least
                  rule: self.size() == 0 || self.exists(w, w.weight > 0)
            required:
            - service
            type: object
            x-kubernetes-validations:
            - message: 'regionOrder: expected only regions that failoverRegions lets
                serve'
              rule: '!has(self.failoverRegions) || self.failoverRegions.size() ==
                0 || !has(self.regionOrder) || self.regionOrder.all(r, r in self.failoverRegions)'
          status:
            description: Status is what has become of it; federator writes it.
            properties:
              conditions:
                description: Conditions are Ready, Conflict and Refused.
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
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: expected at most 63 characters, for it is part
            of a name in the federation'
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      status: {}
