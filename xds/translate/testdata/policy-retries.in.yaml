# Timeouts, retries and a retry budget.
clients: [grpc, envoy]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  timeouts: {request: 2s}
  retry: {attempts: 2, codes: [503], grpcCodes: [UNAVAILABLE], backoff: 50ms, budget: {percent: 20}}
