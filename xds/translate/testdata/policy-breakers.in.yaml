# Circuit breaking and outlier detection.
clients: [grpc, envoy]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  circuitBreaker: {maxRequests: 100, maxConnections: 10}
  outlierDetection: {consecutive5xxErrors: 5, failurePercentage: 50, baseEjectionTime: 30s}
