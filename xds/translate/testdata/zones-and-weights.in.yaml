# Endpoints in two zones, with different weights and an IPv6 address.
regions:
  west:
    services:
      - name: shop/checkout
        ports: [{name: http, port: 8080}]
        endpoints: [{address: 10.1.0.11, zone: a}, {address: 10.1.0.12, zone: a, weight: 3}, {address: "fd00::13", zone: b}]
