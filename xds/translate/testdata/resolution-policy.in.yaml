# Fixed weights for the regions.
clients: [grpc, envoy]
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {name: checkout, namespace: shop}
spec:
  weights: [{place: west, weight: 70}, {place: east, weight: 30}]
