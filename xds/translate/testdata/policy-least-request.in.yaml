# The least requests, with a slow start.
clients: [grpc, envoy]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  loadBalancer: {type: LeastRequest, slowStart: {window: 30s}}
