# The federation's DNS, for the cluster's own DNS to ask.
apiVersion: v1
kind: Service
metadata:
  name: federator-dns
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  selector:
    app.kubernetes.io/name: federator
  ports:
    - name: dns
      protocol: UDP
      port: 53
      targetPort: dns
    - name: dns-tcp
      protocol: TCP
      port: 53
      targetPort: dns-tcp
---
# The name of each pod, by which replicas of this cluster find each other when all
# their addresses have changed; also of pods that are not ready, because they become
# ready by finding each other. xDS clients dial its own name, which leads to all.
apiVersion: v1
kind: Service
metadata:
  name: federator-peers
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: federator
  ports:
    - name: peer
      protocol: TCP
      port: 7443
      targetPort: peer
    - name: gossip
      protocol: UDP
      port: 7946
      targetPort: gossip
    - name: xds
      protocol: TCP
      port: 7444
      targetPort: xds
