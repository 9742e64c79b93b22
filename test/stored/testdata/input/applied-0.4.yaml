apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: web}
spec:
  gatewayClassName: federator
  allowedListeners: {namespaces: {from: Same}}
  listeners:
    - {name: http, protocol: HTTP, port: 8080, hostname: www.app.example.com}
    - {name: tcp, protocol: TCP, port: 8081}
    - {name: tls, protocol: TLS, port: 8082, tls: {mode: Passthrough}}
    - {name: https, protocol: HTTPS, port: 8443, hostname: www.app.example.com, tls: {certificateRefs: [{name: www}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {namespace: shop, name: extra}
spec:
  parentRef: {name: web}
  listeners: [{name: extra, protocol: HTTP, port: 8083}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: api}
spec:
  parentRefs: [{name: web}]
  rules: [{backendRefs: [{name: checkout, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {namespace: shop, name: ledger}
spec:
  parentRefs: [{name: web, sectionName: tcp}]
  rules: [{backendRefs: [{name: catalog, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {namespace: shop, name: ledger}
spec:
  parentRefs: [{name: web, sectionName: tls}]
  hostnames: [ledger.app.example.com]
  rules: [{backendRefs: [{name: catalog, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {namespace: shop, name: catalog}
spec:
  targetRefs: [{group: "", kind: Service, name: catalog}]
  validation: {hostname: catalog.example.com, wellKnownCACertificates: System}
---
apiVersion: federator.dev/v1alpha1
kind: EdgePolicy
metadata: {namespace: shop, name: api}
spec:
  targetRefs: [{kind: HTTPRoute, name: api}]
  maxBodyBytes: 1000
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {namespace: shop, name: cart}
spec:
  targetRefs: [{kind: Service, name: cart}]
  rateLimits: [{requests: 10, unit: Second, scope: Region}]
---
apiVersion: federator.dev/v1alpha1
kind: EgressPolicy
metadata: {namespace: shop, name: outside}
spec: {defaultDeny: true, dryRun: true}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {namespace: shop, name: payments}
spec:
  hosts: [api.payments.example]
  ports: [{port: 443, protocol: TLS}, {port: 80, protocol: HTTP, tls: {}}]
  timeouts: {request: 5s}
  retry: {attempts: 2, codes: [503]}
---
apiVersion: federator.dev/v1alpha1
kind: Maintenance
metadata: {name: ledger-1}
spec: {endpoint: 192.0.2.22, cluster: west-1, reason: kernel upgrade}
