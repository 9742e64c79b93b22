# Every kind of match.
clients: [grpc, envoy]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - matches:
        - {path: {type: Exact, value: /cart}, method: POST}
        - {path: {type: RegularExpression, value: "/orders/[0-9]+"}}
        - {headers: [{name: x-user, value: ann}, {type: RegularExpression, name: x-tier, value: "gold|silver"}]}
        - {path: {value: /search}, queryParams: [{name: beta, value: "1"}]}
      backendRefs: [{name: checkout-v2, port: 8080}]
    - matches: [{path: {value: /api}}]
      backendRefs: [{name: checkout, port: 8080}]
