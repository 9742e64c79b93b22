apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: orders}
spec:
  service: orders
  singleWriter: true
