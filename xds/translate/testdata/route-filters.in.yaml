# Header changes, rewrites and redirects.
clients: [grpc, envoy]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - matches: [{path: {value: /old}}]
      filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
    - matches: [{path: {value: /v1}}]
      filters:
        - {type: URLRewrite, urlRewrite: {hostname: shop.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: /v2}}}
        - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-a, value: "100%"}], remove: [x-b]}}
        - {type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: x-c, value: c}]}}
      backendRefs: [{name: checkout, port: 8080}]
