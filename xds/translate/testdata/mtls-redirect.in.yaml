# The clients of a plaintext port are sent to a second port with mTLS.
regions:
  west:
    services:
      - name: shop/checkout
        identities: [shop/checkout]
        ports: [{name: grpc, port: 9000}, {name: grpc-tls, port: 9443}]
        endpoints: [{address: 10.1.0.11, zone: a}]
  east: {services: []}
stored:
  - {kind: mtls, name: shop/checkout, spec: {ports: [9443], redirect: {"9000": 9443}}}
