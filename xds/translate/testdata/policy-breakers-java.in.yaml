# Java applies the limit of outlier detection to each priority.
clients: [grpc]
userAgent: gRPC Java
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  circuitBreaker: {maxRequests: 100, maxConnections: 10}
  outlierDetection: {consecutive5xxErrors: 5, failurePercentage: 50, baseEjectionTime: 30s}
