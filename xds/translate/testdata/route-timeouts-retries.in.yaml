# The timeouts and retries of a rule.
clients: [grpc, envoy]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - timeouts: {request: 5s, backendRequest: 1s}
      retry: {attempts: 3, codes: [502, 503], backoff: 100ms}
      backendRefs: [{name: checkout, port: 8080}]
