apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: catalog}
spec:
  service: catalog
  skipProbes: true
  testRequest: {port: 8080, path: /healthz}
