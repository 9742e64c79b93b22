---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: evacuations.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: Evacuation
    listKind: EvacuationList
    plural: evacuations
    singular: evacuation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.service
      name: Service
      type: string
    - jsonPath: .spec.scope.region
      name: Region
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
          Evacuation moves the traffic of one service of its namespace away from a region, a zone or a cluster, in the
          whole federation. It begins when it is created, and ends after its duration or when it is deleted.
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
            description: Spec says what is evacuated, and for how long.
            properties:
              duration:
                description: |-
                  Duration is the time from requestedAt, or from the object's creation if that is earlier, until the traffic returns,
                  from 1s to 24h. Raise it to extend the evacuation.
                pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                type: string
                x-kubernetes-validations:
                - message: expected 1s to 24h
                  rule: duration(self) >= duration('1s') && duration(self) <= duration('24h')
              percent:
                description: Percent is the share of the traffic that moves. The default
                  is 100.
                format: int32
                maximum: 100
                minimum: 1
                type: integer
              ramp:
                description: Ramp is the time over which the traffic moves away. It
                  is part of the duration.
                pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                type: string
              reason:
                description: Reason is shown to operators.
                maxLength: 256
                type: string
              requestedAt:
                description: |-
                  RequestedAt is the time at which you create the object, such as 2030-01-31T18:00:00Z. An object that is created
                  more than 10 minutes later, as from a backup, or earlier, does not start.
                format: date-time
                type: string
              return:
                description: Return is the time over which the traffic moves back,
                  after the duration.
                pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                type: string
                x-kubernetes-validations:
                - message: expected 0s to 24h
                  rule: duration(self) <= duration('24h')
              scope:
                description: Scope is the region, zone or cluster that the service
                  leaves.
                properties:
                  cluster:
                    description: Cluster narrows the scope to one cluster of the region.
                    maxLength: 127
                    type: string
                  region:
                    description: Region is the region that the service leaves.
                    maxLength: 63
                    minLength: 1
                    type: string
                  zone:
                    description: Zone narrows the scope to one zone of the region.
                    maxLength: 63
                    type: string
                required:
                - region
                type: object
                x-kubernetes-validations:
                - message: expected a zone or a cluster, found both
                  rule: '!has(self.zone) || !has(self.cluster)'
              service:
                description: Service is the name of the service, in the namespace
                  of the Evacuation.
                maxLength: 63
                minLength: 1
                type: string
            required:
            - duration
            - requestedAt
            - scope
            - service
            type: object
            x-kubernetes-validations:
            - message: 'ramp: expected at most the duration, which includes it'
              rule: '!has(self.ramp) || duration(self.ramp) <= duration(self.duration)'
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
