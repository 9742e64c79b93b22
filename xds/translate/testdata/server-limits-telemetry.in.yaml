# Rate limits by caller, an access log, and spans for a collector outside the federation.
clients: [envoy]
identity: shop/checkout
listeners: ["server/10.1.0.11:8080"]
proxy: {listen: "", services: [], serve: {"10.1.0.11:8080": "127.0.0.1:3000"}}
stored:
  - {kind: mtls, name: shop/checkout, spec: {}}
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  rateLimits: [{requests: 50, unit: Minute, caller: batch/*}]
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  accessLog: {}
  tracing: {collector: {address: "otel.example:4317"}}
