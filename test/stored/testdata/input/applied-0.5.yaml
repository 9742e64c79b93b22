apiVersion: federator.dev/v1alpha1
kind: FederationPolicy
metadata: {name: baseline}
spec:
  exceptNamespaces: [shop, store]
  access:
    dryRun: true
    defaultDeny: true
    allow: [{name: monitoring, callers: [monitoring/prometheus]}]
---
apiVersion: federator.dev/v1alpha1
kind: NamespacePolicy
metadata: {namespace: billing, name: mtls}
spec:
  mtls:
    mode: Strict
    exempt: [{service: front, ports: [80]}]
---
apiVersion: federator.dev/v1alpha1
kind: DNSRecord
metadata: {name: authorities}
spec:
  name: app.example.com
  caa: [{tag: issue, value: ca.example}]
---
apiVersion: federator.dev/v1alpha1
kind: EgressGateway
metadata: {name: partners}
spec:
  namespaces: [shop, store]
  regions: [{name: west, exitAddresses: [203.0.113.7]}]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {namespace: shop, name: catalog}
spec:
  targetRefs: [{kind: Service, name: catalog}]
  circuitBreaker: {maxRequestsPerConnection: 100}
---
# A rule with externalAuth is stored with a barrier.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: checked}
spec:
  parentRefs: [{name: web}]
  rules:
    - matches: [{path: {type: PathPrefix, value: /admin}}]
      filters:
        - type: ExternalAuth
          externalAuth: {protocol: HTTP, backendRef: {name: checkout, port: 8080}, http: {path: /check}}
      backendRefs: [{name: checkout, port: 8080}]
