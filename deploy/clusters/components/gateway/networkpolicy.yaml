apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: federator-gateway
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-gateway
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: federator-gateway
  policyTypes: [Ingress, Egress]
  ingress:
    # Tunnels from other networks, and probes by the replicas of this network: mutual TLS.
    - ports:
        - port: 7445
          protocol: TCP
        - port: 7446
          protocol: TCP
    # The lanes, which the clients of this network connect to.
    - ports:
        - port: 10240
          endPort: 32767
          protocol: TCP
    # Metrics and readiness use plain HTTP.
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              federator.dev/monitoring: "true"
      ports:
        - port: 7447
          protocol: TCP
  egress:
    - ports:
        - port: 53
          protocol: UDP
    # The replicas, other gateways, and exported endpoints on any port.
    - ports:
        - port: 1
          endPort: 65535
          protocol: TCP
