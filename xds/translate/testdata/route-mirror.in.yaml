# A share of the requests is copied.
clients: [envoy]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: checkout-v2, port: 8080}, percent: 25}}]
      backendRefs: [{name: checkout, port: 8080}]
