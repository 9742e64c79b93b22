clients: [grpc, envoy]
identity: shop/frontend
zone: a
userAgent: gRPC Go
listeners: [checkout.shop]
proxy: {listen: "127.0.0.1:15001", services: [shop/checkout]}
regions:
  west:
    services:
      - name: shop/checkout
        identities: [shop/checkout]
        ports: [{name: http, port: 8080}]
        endpoints: [{address: 10.1.0.11, zone: a}, {address: 10.1.0.12, zone: a}]
      - name: shop/checkout-v2
        identities: [shop/checkout-v2]
        ports: [{name: http, port: 8080}]
        endpoints: [{address: 10.1.0.21, zone: a}]
      - name: shop/db
        identities: [shop/db]
        ports: [{name: postgres, port: 5432, appProtocol: tcp}]
        endpoints: [{address: 10.1.0.31, zone: a}]
  east:
    services:
      - name: shop/checkout
        identities: [shop/checkout]
        ports: [{name: http, port: 8080}]
        endpoints: [{address: 10.2.0.11, zone: a}]
