# Consistent hashing of a header.
clients: [grpc, envoy]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  loadBalancer: {consistentHash: {header: x-user}}
