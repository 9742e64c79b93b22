# TLS that is passed through and terminated on one port, and TCP to a service in another network.
clients: [ingress]
signals: true
networks: {west: one, east: two}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: federator
  listeners:
    - {name: pass, protocol: TLS, port: 443, hostname: "*.example.com", tls: {mode: Passthrough}}
    - {name: end, protocol: TLS, port: 443, hostname: db.example.org, tls: {mode: Terminate, certificateRefs: [{name: db}]}}
    - {name: tcp, protocol: TCP, port: 8080}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: db, namespace: shop}
spec:
  parentRefs: [{name: edge, sectionName: pass}, {name: edge, sectionName: end}]
  hostnames: [db.example.com, db.example.org]
  rules: [{backendRefs: [{name: db, port: 5432}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, sectionName: tcp}]
  rules: [{backendRefs: [{name: checkout, port: 8080, weight: 3}, {name: missing, port: 80}]}]
