# The region east is in another network.
clients: [grpc, envoy, eastwest]
networks: {west: aws, east: gcp}
stored:
  - kind: gateway
    name: west/g
    spec: {name: g, cluster: west-1, identity: "spiffe://acme.example/ns/federator-system/sa/federator-gateway", address: 10.1.0.9, advertise: ["203.0.113.1:7445"]}
  - kind: gateway
    name: east/e
    region: east
    spec: {name: e, cluster: east-1, identity: "spiffe://acme.example/ns/federator-system/sa/federator-gateway", address: 10.2.0.9, advertise: ["east.example:7445"]}
