# A service in two regions, without routes or policies.
clients: [grpc, envoy]
