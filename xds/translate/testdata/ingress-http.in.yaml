# Two HTTPS listeners on one port, a redirect, and rules with filters, a policy and a missing backend.
clients: [ingress]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: federator
  listeners:
    - {name: any, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: any}]}}
    - {name: shop, protocol: HTTPS, port: 443, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: storefront, namespace: shop}
spec:
  parentRefs: [{name: edge, sectionName: shop}]
  rules:
    - matches: [{path: {value: /api}, method: PUT}]
      filters: [{type: CORS, cors: {allowOrigins: ["https://*.example.com"], allowMethods: [PUT]}}]
      timeouts: {request: 10m}
      backendRefs: [{name: checkout, port: 8080, weight: 9}, {name: missing, port: 80}]
    - matches: [{path: {value: /old}}]
      filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}]
    - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: checkout-v2, port: 8080}}}]
      backendRefs: [{name: checkout, port: 8080}]
---
apiVersion: federator.dev/v1alpha1
kind: MTLSPolicy
metadata: {name: checkout, namespace: shop}
spec: {}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: v2, namespace: shop}
spec:
  targetRefs: [{group: "", kind: Service, name: checkout-v2}]
  validation: {hostname: v2.example.com, wellKnownCACertificates: System}
