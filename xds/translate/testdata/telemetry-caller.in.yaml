# An access log, and spans for a collector in the federation.
clients: [envoy]
signals: true
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  accessLog: {}
  tracing: {samplingPercentage: 5, collector: {service: "checkout-v2.shop:8080"}}
