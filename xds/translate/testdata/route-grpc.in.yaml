# A GRPCRoute, with a rule whose backend does not exist.
clients: [grpc, envoy]
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
    - matches: [{method: {service: shop.Checkout, method: Pay}}]
      backendRefs: [{name: checkout-v2, port: 8080}]
    - matches: [{method: {service: shop.Legacy}}]
      backendRefs: [{name: gone, port: 8080}]
