---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: rollouts.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: Rollout
    listKind: RolloutList
    plural: rollouts
    shortNames:
    - fedrollout
    singular: rollout
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.service
      name: Service
      type: string
    - jsonPath: .spec.to
      name: To
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.step
      name: Step
      type: integer
    - jsonPath: .status.percent
      name: Percent
      type: integer
    - jsonPath: .status.message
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
          Rollout moves the traffic of a service to a new version in steps, in the whole federation, and
          rolls back if a step fails. Each generation starts at most one rollout.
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
            description: Strategy is the part of a spec that users of a Kubernetes
              namespace may set. It contains no URL.
            properties:
              analysis:
                description: Analysis sets the bounds within which a step passes.
                properties:
                  maxErrorIncreasePercent:
                    description: |-
                      MaxErrorIncreasePercent is by how many percentage points the new version's error rate may
                      exceed the stable version's. The default is 2.
                    type: number
                  maxErrorPercent:
                    description: |-
                      MaxErrorPercent limits the new version's error rate. The default is 50, because gRPC clients
                      count every status but OK as an error.
                    type: number
                  maxLatency:
                    description: MaxLatency limits the new version's latency. By default
                      there is no limit.
                    pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                    type: string
                  maxLatencyIncreasePercent:
                    description: |-
                      MaxLatencyIncreasePercent is by how much the new version may be slower than the stable
                      version. The default is 100, and applies only where latency is measured.
                    format: int32
                    minimum: 1
                    type: integer
                  minHealthyPercent:
                    description: |-
                      MinHealthyPercent is the share of the new version's endpoints that must be healthy. The
                      default is 50.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  minRequests:
                    description: |-
                      MinRequests is how many requests the new version must answer in each region and step. The
                      default is 100.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              gates:
                description: Gates are drill gates. The rollout advances only while
                  all of them are open.
                items:
                  maxLength: 63
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              interval:
                description: Interval is the shortest duration of a step. The default
                  is 2m.
                pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                type: string
              regionByRegion:
                description: RegionByRegion takes one region through all steps before
                  the next one begins.
                type: boolean
              regions:
                description: |-
                  Regions are those whose clients go through the steps, in order. The clients of other regions
                  switch when the rollout finishes. The default is all regions, in alphabetical order.
                items:
                  maxLength: 63
                  type: string
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              service:
                description: Service is the name that clients call, in the rollout's
                  namespace.
                maxLength: 63
                minLength: 1
                type: string
              stepTimeout:
                description: |-
                  StepTimeout rolls the rollout back if a step has not passed after this long. By default a
                  step waits for evidence indefinitely.
                pattern: ^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$
                type: string
              steps:
                description: |-
                  Steps are the new version's shares of the traffic in percent, ascending and ending with 100.
                  The default is 5, 10, 25, 50, 100. A single step is a blue-green switch.
                items:
                  format: int32
                  maximum: 100
                  minimum: 1
                  type: integer
                maxItems: 20
                type: array
                x-kubernetes-list-type: atomic
              to:
                description: To is the exported service that runs the new version,
                  in the same namespace.
                maxLength: 63
                minLength: 1
                type: string
            required:
            - service
            - to
            type: object
          status:
            description: RolloutStatus is the progress of a rollout.
            properties:
              conditions:
                description: |-
                  Conditions are Ready, which is true when the rollout has finished, and Stalled, which is true
                  if it never will.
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
              id:
                description: ID names the latest rollout of this object, as in "federator
                  rollout status ID".
                type: string
              message:
                description: Message says what the rollout waits for, or why it ended.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation that the status
                  describes.
                format: int64
                type: integer
              percent:
                description: Percent is the new version's share of the traffic in
                  the region that entered that step.
                format: int32
                type: integer
              phase:
                description: |-
                  Phase is Waiting or Invalid before the start, then Pending, Running, Paused or Finishing, and
                  finally Finished, RolledBack, Aborted or Refused. It is Unknown if the record is missing.
                type: string
              step:
                description: Step is the number of the step that was entered last,
                  starting at 1.
                format: int32
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
