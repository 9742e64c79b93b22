apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: federator
  policyTypes: [Ingress, Egress]
  ingress:
    # Other replicas, here and in other clusters: mutual TLS, encrypted gossip. And
    # the pods of the cluster that fetch their certificates.
    - ports:
        - port: 7443
          protocol: TCP
        - port: 7946
          protocol: UDP
    # xDS for workloads: mutual TLS.
    - ports:
        - port: 7444
          protocol: TCP
    # DNS.
    - ports:
        - port: 8053
          protocol: UDP
        - port: 8053
          protocol: TCP
    # Metrics and probes are plain HTTP. The kubelet needs no rule: the node of a pod
    # may always reach it.
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              federator.dev/monitoring: "true"
      ports:
        - port: 7480
          protocol: TCP
  egress:
    - ports:
        - port: 53
          protocol: UDP
        - port: 7946
          protocol: UDP
    # Other replicas, DNS and the API server; and every port, because health checks,
    # and the questions to the endpoints of a silent region, go to the ports that
    # services have.
    - ports:
        - port: 1
          endPort: 65535
          protocol: TCP
