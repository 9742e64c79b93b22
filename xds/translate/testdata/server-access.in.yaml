# Rules about callers, methods and paths, and a dry run.
identity: shop/checkout
listeners: ["server/10.1.0.11:8080"]
proxy: {listen: "", services: [], serve: {"10.1.0.11:8080": "127.0.0.1:3000"}}
stored:
  - {kind: mtls, name: shop/checkout, spec: {}}
---
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {name: checkout, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  allow:
    - {callers: [shop/frontend]}
    - {callers: [billing/*], methods: [GET], paths: [/orders/*]}
    - {callers: [billing/*], grpcMethods: [shop.Checkout/GetOrder]}
  deny: [{paths: [/admin/*]}]
---
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {name: trial, namespace: shop}
spec:
  deny: [{callers: [billing/batch]}]
  dryRun: true
