apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: federator
  listeners:
    - {name: http, protocol: HTTP, port: 8680}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: storefront, namespace: shop}
spec:
  parentRefs: [{kind: Gateway, name: edge}]
  hostnames: [shop.example]
  rules:
    - matches: [{path: {type: PathPrefix, value: /search}}]
      backendRefs: [{name: serach, port: 8080}] # misspelt
    - matches: [{path: {type: PathPrefix, value: /old}}]
      filters: [{type: RequestRedirect, requestRedirect: {hostname: www.shop.example}}]
    - matches: [{path: {type: PathPrefix, value: /flaky}}, {path: {type: Exact, value: /beta}}]
      backendRefs: [{name: search, port: 8080}]
    - backendRefs: [{name: checkout, port: 8080}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: admin, namespace: shop}
spec:
  parentRefs: [{kind: Gateway, name: edge}]
  hostnames: [admin.shop.example]
  rules: [{backendRefs: [{name: catalog, port: 8080}]}]
---
apiVersion: federator.dev/v1alpha1
kind: EdgePolicy
metadata: {name: office, namespace: shop}
spec:
  targetRefs: [{kind: HTTPRoute, name: admin}]
  clientAddresses: {allow: [192.0.2.0/24]}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: cards, namespace: shop}
spec:
  hosts: [api.cards.example]
  ports:
    - {port: 443, protocol: TLS}
    - {port: 80, protocol: HTTP, tls: {}}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: mail, namespace: shop}
spec:
  hosts: [smtp.mail.example, "*.relay.mail.example"]
  ports: [{port: 465, protocol: TLS}]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  timeouts: {request: 5s}
  retry: {attempts: 2, codes: [503]}
  circuitBreaker: {maxRequests: 20}
---
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {name: payments, namespace: pay}
spec:
  targetRefs: [{kind: Service, name: payments}]
  allow:
    - {name: checkout, callers: [shop/checkout]}
    - {name: read-charges, callers: [billing/*], methods: [GET], paths: [/charges/*]}
  deny:
    - {name: admin, paths: [/admin/*]}
