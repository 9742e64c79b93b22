# Backends with filters of their own, and one that does not exist.
clients: [envoy]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - backendRefs:
        - {name: checkout, port: 8080, weight: 7}
        - {name: gone, port: 8080, weight: 1}
        - name: checkout-v2
          port: 8080
          weight: 2
          filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /new}}}]
