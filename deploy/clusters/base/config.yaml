# The overlay sets region, cluster and expose. agent.yaml is the agent's configuration
# (docs/reference/configuration.md). After a change, restart the pods:
# kubectl -n federator-system rollout restart statefulset federator
apiVersion: v1
kind: ConfigMap
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
data:
  region: region
  cluster: cluster
  expose: pod
  agent.yaml: |
    kubernetes:
      enabled: true
    advertise:
      siblings: NAME.federator-peers:7443
    listen:
      peer: ":7443"
      gossip: ":7946"
      dns: [":8053"]
      http: ":7480"
      socket: /run/federator/federator.sock
    log:
      format: json
