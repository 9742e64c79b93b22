# A service with telemetry, a policy and a split gets an internal listener, which applies all three.
clients: [ingress]
signals: true
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: federator
  listeners: [{name: http, protocol: HTTP, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: calls, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{name: checkout, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: canary, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules: [{backendRefs: [{name: checkout, port: 8080, weight: 80}, {name: checkout-v2, port: 8080, weight: 20}]}]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  timeouts: {request: 5s}
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  tracing: {collector: {address: "10.1.0.99:4317"}}
