# An Envoy that other machines reach does not lend its identity.
clients: [envoy]
proxy: {listen: "0.0.0.0:15001"}
stored:
  - {kind: mtls, name: shop/checkout, spec: {}}
---
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  allow: [{callers: [shop/frontend]}]
