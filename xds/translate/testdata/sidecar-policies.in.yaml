# The sidecar of a strict port with an access policy, in a namespace with egress rules.
clients: [sidecar]
identity: shop/checkout
dials: ["10.96.9.9:80"]
egress:
  enforced:
    allow:
      - {network: 192.0.2.0/24, ports: [443]}
      - {network: 198.51.100.0/24}
stored:
  - {kind: mtls, name: shop/checkout, spec: {}}
  - kind: accesspolicy
    name: shop/checkout
    spec:
      targetRefs: [{kind: Service, name: checkout}]
      allow: [{callers: [shop/frontend], methods: [GET]}]
