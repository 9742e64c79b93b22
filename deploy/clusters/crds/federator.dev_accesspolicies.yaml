---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: accesspolicies.federator.dev
spec:
  group: federator.dev
  names:
    categories:
    - federator
    kind: AccessPolicy
    listKind: AccessPolicyList
    plural: accesspolicies
    shortNames:
    - accpol
    singular: accesspolicy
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
        description: AccessPolicy says who may call this cluster's servers of the
          services in its namespace.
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
            description: Policy is the spec of an AccessPolicy, which says who may
              call the services of its namespace.
            properties:
              allow:
                description: |-
                  Allow lists the requests that are allowed, in addition to those that other policies for the
                  service allow. All other requests are denied.
                items:
                  description: Rule matches the requests that meet all of its conditions.
                    The entries of a list are alternatives.
                  properties:
                    callers:
                      description: Callers are workloads, each as NAMESPACE/ACCOUNT,
                        NAMESPACE/*, a SPIFFE ID, or * for all.
                      items:
                        description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*, the
                          SPIFFE ID of a workload, or * for every workload.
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
                        description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*, the
                          SPIFFE ID of a workload, or * for every workload.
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
                      description: Methods are HTTP methods in upper case. Every gRPC
                        call is a POST. GET does not include HEAD.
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
                      description: Ports are port numbers of the service, not those
                        of its endpoints.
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
                  - message: 'expected at least one condition; callers: [''*''] matches
                      every workload'
                    rule: has(self.callers) || has(self.exceptCallers) || has(self.ports)
                      || has(self.methods) || has(self.paths) || has(self.grpcMethods)
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              defaultDeny:
                description: DefaultDeny denies every request that no allow rule matches.
                  Allow rules imply it.
                type: boolean
              deny:
                description: Deny lists the requests that are denied, even if an allow
                  rule matches them.
                items:
                  description: Rule matches the requests that meet all of its conditions.
                    The entries of a list are alternatives.
                  properties:
                    callers:
                      description: Callers are workloads, each as NAMESPACE/ACCOUNT,
                        NAMESPACE/*, a SPIFFE ID, or * for all.
                      items:
                        description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*, the
                          SPIFFE ID of a workload, or * for every workload.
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
                        description: Caller is NAMESPACE/ACCOUNT, NAMESPACE/*, the
                          SPIFFE ID of a workload, or * for every workload.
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
                      description: Methods are HTTP methods in upper case. Every gRPC
                        call is a POST. GET does not include HEAD.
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
                      description: Ports are port numbers of the service, not those
                        of its endpoints.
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
                  - message: 'expected at least one condition; callers: [''*''] matches
                      every workload'
                    rule: has(self.callers) || has(self.exceptCallers) || has(self.ports)
                      || has(self.methods) || has(self.paths) || has(self.grpcMethods)
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              dryRun:
                description: DryRun reports what the policy would deny, and does not
                  enforce it.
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
                      description: Group is the API group of the kind, and may be
                        left out.
                      enum:
                      - ""
                      - core
                      - multicluster.x-k8s.io
                      type: string
                    kind:
                      description: Kind is Service or ServiceImport. Both mean the
                        same.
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
            - message: 'expected allow rules, deny rules or defaultDeny: true'
              rule: has(self.allow) || has(self.deny) || (has(self.defaultDeny) &&
                self.defaultDeny)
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
