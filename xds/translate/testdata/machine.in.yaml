# A program on a machine serves a strict port, and has egress rules. It also dials a virtual address that no service has.
clients: [machine]
identity: shop/checkout
dials: ["127.128.0.1:80"]
regions:
  west:
    services:
      - name: shop/checkout
        identities: [shop/checkout]
        ports: [{name: http, port: 8080}]
        endpoints: [{address: 10.1.0.11, zone: a}]
stored:
  - {kind: mtls, name: shop/checkout, spec: {}}
---
apiVersion: federator.dev/v1alpha1
kind: EgressPolicy
metadata: {name: outside, namespace: shop}
spec:
  allow: [{networks: [192.0.2.0/24], ports: [443]}]
