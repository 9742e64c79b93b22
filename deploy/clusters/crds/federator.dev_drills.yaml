---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: drills.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: Drill
    listKind: DrillList
    plural: drills
    singular: drill
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.service
      name: Service
      type: string
    - jsonPath: .spec.scope.region
      name: Region
      type: string
    - jsonPath: .spec.scope.zone
      name: Zone
      priority: 1
      type: string
    - jsonPath: .spec.scope.cluster
      name: Cluster
      priority: 1
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.outcome
      name: Outcome
      type: string
    - jsonPath: .status.verdict
      name: Verdict
      type: string
    - jsonPath: .status.detail
      name: Detail
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Drill takes traffic of one service of its namespace away from a region, a zone or a
          cluster, on purpose, for a bounded time, in every region of the federation. It
          begins when it is created, if that is safe and the regions agree; else it says why
          not, and never begins later. Deleting it ends it. With a fault, it delays or fails
          requests to the service instead of moving them.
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
            description: Spec is what is drilled. It never changes.
            properties:
              calls:
                description: Calls says how much worse the calls of applications may
                  get before the drill is aborted.
                properties:
                  maxErrorIncreasePercent:
                    description: MaxErrorIncreasePercent is by how many percentage
                      points the error rate of a service may rise. The default is
                      2.
                    type: number
                    x-kubernetes-validations:
                    - message: expected 0.01 to 100
                      rule: self >= 0.01 && self <= 100.0
                  maxLatencyIncreasePercent:
                    description: MaxLatencyIncreasePercent is by how much a call may
                      exceed the earlier 99th percentile before it is slow. The default
                      is 100.
                    format: int32
                    maximum: 100000
                    minimum: 1
                    type: integer
                  recordOnly:
                    description: RecordOnly lists worse calls in the report, but neither
                      aborts nor fails the drill.
                    type: boolean
                type: object
              fault:
                description: |-
                  Fault makes the xDS clients in the scope's region delay or fail requests to the
                  service. No traffic is moved.
                properties:
                  delay:
                    description: Delay is added to requests.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                  grpcStatus:
                    description: GRPCStatus fails calls with a gRPC status such as
                      UNAVAILABLE.
                    maxLength: 32
                    type: string
                  httpStatus:
                    description: HTTPStatus fails requests. gRPC clients see the corresponding
                      gRPC status.
                    format: int32
                    maximum: 599
                    minimum: 400
                    type: integer
                  percent:
                    description: Percent is the share of the requests that is delayed,
                      and the share that fails.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                required:
                - percent
                type: object
                x-kubernetes-validations:
                - message: expected a delay, a status or both
                  rule: has(self.delay) || has(self.httpStatus) || has(self.grpcStatus)
                - message: expected httpStatus or grpcStatus, found both
                  rule: '!has(self.httpStatus) || !has(self.grpcStatus)'
              objective:
                description: Objective is how long after the ramp an answer may still
                  name the scope. It decides the verdict.
                maxLength: 16
                pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                type: string
                x-kubernetes-validations:
                - message: expected 0s to 24h
                  rule: duration(self) <= duration('24h')
              reason:
                description: Reason is shown in the report.
                maxLength: 512
                type: string
              requestedAt:
                description: |-
                  RequestedAt is the time at which you create the object, such as 2030-01-31T18:00:00Z. An object that is created
                  more than 10 minutes later, as from a backup, or earlier, does not start.
                format: date-time
                type: string
              scope:
                description: Scope is the region, zone or cluster that the service
                  leaves.
                properties:
                  cluster:
                    description: Cluster is the name of a cluster of the region, as
                      the federation knows it.
                    maxLength: 127
                    pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$
                    type: string
                  region:
                    description: Region is the region that the drill affects.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  zone:
                    description: Zone narrows the scope to one zone of the region.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - region
                type: object
                x-kubernetes-validations:
                - message: expected a zone or a cluster, found both
                  rule: '!has(self.zone) || !has(self.cluster)'
              service:
                description: Service is the name of the service, in the namespace
                  of the drill.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              shape:
                description: Shape is the course of the drill over time.
                properties:
                  hold:
                    description: Hold is how long it stays away.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                  ramp:
                    default: 0s
                    description: Ramp is the time over which traffic moves away.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                  return:
                    default: 0s
                    description: Return is the time over which it moves back.
                    maxLength: 16
                    pattern: ^([0-9]{1,5}(h|m|s|ms))+$
                    type: string
                required:
                - hold
                type: object
                x-kubernetes-validations:
                - message: expected ramp, hold and return to take 1s to 24h together
                  rule: duration(self.ramp) + duration(self.hold) + duration(self.__return__)
                    >= duration('1s') && duration(self.ramp) + duration(self.hold)
                    + duration(self.__return__) <= duration('24h')
            required:
            - requestedAt
            - scope
            - service
            - shape
            type: object
            x-kubernetes-validations:
            - message: 'a drill is what it was created as: delete it, which ends it,
                and create another'
              rule: self == oldSelf
            - message: a fault applies to a whole region and has no objective; remove
                objective, scope.zone and scope.cluster
              rule: '!has(self.fault) || !(has(self.objective) || has(self.scope.zone)
                || has(self.scope.cluster))'
          status:
            description: Status is how it goes and went; federator writes it.
            properties:
              begun:
                description: Begun is when the regions had agreed, and Ended when
                  it was over.
                format: date-time
                type: string
              conditions:
                description: Conditions are Started and Complete.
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
              detail:
                description: Detail says why, in words.
                maxLength: 2048
                type: string
              ended:
                format: date-time
                type: string
              failedLookups:
                format: int64
                type: integer
              id:
                description: ID is the name of the drill in the federation, for federator
                  drill report.
                maxLength: 63
                type: string
              lookups:
                description: |-
                  Lookups counts the questions for the service that were answered while it ran, in
                  all regions that have told, and FailedLookups those without an address.
                format: int64
                type: integer
              outcome:
                description: |-
                  Outcome is how it ended: succeeded, stopped, aborted, interrupted, refused or
                  failed; unknown if the federation had forgotten it before that was known here.
                maxLength: 32
                type: string
              phase:
                description: DrillPhase is where a drill is.
                enum:
                - Starting
                - Voting
                - Ramp
                - Hold
                - Return
                - Over
                type: string
              regions:
                description: Regions are what each region has to say of it.
                items:
                  description: DrillRegion is what one region has to say of a drill.
                  properties:
                    reason:
                      description: Reason says why it refused.
                      maxLength: 512
                      type: string
                    region:
                      description: 'Label is a DNS label: the name of a region, a
                        zone, a gate or a service.'
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    verdict:
                      description: Verdict is the report's of this region.
                      maxLength: 32
                      type: string
                    vote:
                      description: Vote is granted, refused, or silent as long as
                        it has not voted.
                      maxLength: 32
                      type: string
                  required:
                  - region
                  - vote
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - region
                x-kubernetes-list-type: map
              verdict:
                description: 'Verdict is that of the report: passed, failed or unproven.
                  It is open while the drill runs.'
                maxLength: 32
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: expected at most 63 characters, for it is told
            in the federation'
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      status: {}
