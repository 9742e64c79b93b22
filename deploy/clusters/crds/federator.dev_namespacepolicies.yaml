---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: namespacepolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: NamespacePolicy
    listKind: NamespacePolicyList
    plural: namespacepolicies
    shortNames:
    - nspol
    singular: namespacepolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.mtls.mode
      name: Mode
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
        description: NamespacePolicy requires mutual TLS for this cluster's servers
          in its namespace, or exempts some of them.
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
            description: Namespace is the spec of a NamespacePolicy.
            properties:
              final:
                description: Final forbids other policies of the namespace to exempt
                  anything. It requires the mode Strict.
                type: boolean
              mtls:
                description: MTLS requires mutual TLS in the namespace, or exempts
                  it or some of its services and ports.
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
                - message: expected a mode or exempt
                  rule: has(self.mode) || has(self.exempt)
            required:
            - mtls
            type: object
            x-kubernetes-validations:
            - message: 'final requires mode: Strict'
              rule: '!has(self.final) || !self.final || has(self.mtls.mode) && self.mtls.mode
                == ''Strict'''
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
