# External services leave through an egress gateway, which fails over to another region. The gateway of the last one does not exist.
clients: [machine]
identity: shop/checkout
regions:
  west:
    services:
      - name: federator-system/federator-egress
        ports: [{name: tunnel, port: 7441}]
        endpoints: [{address: 10.1.0.9}]
      - name: shop/checkout
        ports: [{name: http, port: 8080}]
        endpoints: [{address: 10.1.0.11}]
  east:
    services:
      - name: federator-system/federator-egress
        ports: [{name: tunnel, port: 7441}]
        endpoints: [{address: 10.2.0.9}]
---
apiVersion: federator.dev/v1alpha1
kind: EgressGateway
metadata: {name: exit}
spec:
  namespaces: [shop]
  failover: true
  regions: [{name: west, exitAddresses: [203.0.113.7]}, {name: east, exitAddresses: [198.51.100.7]}]
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: api, namespace: shop}
spec: {hosts: [api.example], networks: [192.0.2.1], ports: [{port: 443, protocol: HTTP}, {port: 25, protocol: TCP}], via: exit}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: files, namespace: shop}
spec: {hosts: ["*.files.example"], ports: [{port: 443, protocol: TLS}], via: exit}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: lost, namespace: shop}
spec: {hosts: [lost.example], networks: [192.0.2.2], ports: [{port: 443, protocol: TLS}, {port: 25, protocol: TCP}], via: missing}
