# Injected faults, and rate limits in the client.
clients: [grpc, envoy]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  fault: {delay: {fixedDelay: 200ms, percentage: 10}, abort: {httpStatus: 503, percentage: 5}, duration: 1h}
  rateLimits: [{requests: 100, unit: Second}, {requests: 10, unit: Hour, header: {name: x-api-key}}]
