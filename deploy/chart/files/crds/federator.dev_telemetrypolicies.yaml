---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: telemetrypolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: TelemetryPolicy
    listKind: TelemetryPolicyList
    plural: telemetrypolicies
    shortNames:
    - telpol
    singular: telemetrypolicy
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
          TelemetryPolicy turns on Envoy's access logs and tracing for services of its namespace, in the
          whole federation, or the access log of ingress gateways.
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
            description: |-
              Telemetry is the spec of a TelemetryPolicy, both in files and in Kubernetes. A policy with neither
              accessLog nor tracing exempts its services from the policy of their namespace.
            properties:
              accessLog:
                description: AccessLog writes a line of JSON to Envoy's standard output
                  for each request or connection.
                properties:
                  errorsOnly:
                    description: ErrorsOnly logs only failed requests and connections.
                    type: boolean
                type: object
              targetRefs:
                description: |-
                  TargetRefs are the services, or else the Gateways, that the policy applies to. Without them it
                  applies to all services of its namespace.
                items:
                  description: ServiceRef names a service or a Gateway in the policy's
                    namespace.
                  properties:
                    group:
                      description: Group is the API group of the kind. It can be left
                        out.
                      maxLength: 253
                      type: string
                    kind:
                      description: |-
                        Kind is Service or ServiceImport, which mean the same, or Gateway. A Gateway logs all its
                        requests, including those that it answers itself, and has no tracing.
                      enum:
                      - Service
                      - ServiceImport
                      - Gateway
                      type: string
                    name:
                      description: Name is the name of the service or the Gateway,
                        without its namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                type: array
              tracing:
                description: Tracing sends spans to an OpenTelemetry collector.
                properties:
                  b3:
                    description: B3 also writes Zipkin's B3 headers, and reads them
                      from a request without a traceparent header.
                    type: boolean
                  collector:
                    description: Collector receives the spans by OTLP over gRPC.
                    properties:
                      address:
                        description: Address is HOST:PORT. Each Envoy resolves the
                          host itself, and connects in plaintext.
                        maxLength: 259
                        type: string
                      service:
                        description: Service is a service of the federation, as NAME.NAMESPACE:PORT.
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
