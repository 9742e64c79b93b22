apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: stock}
spec:
  service: stock
  spreadWithin: 20ms
  failback: {manual: true}
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: held}
spec:
  service: held
  failback: {manual: true}
