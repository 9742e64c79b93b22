# federator's DNS server. The cluster's DNS forwards clusterset.local to it.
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
# Gives each pod a DNS name, so that the replicas find each other after all their addresses
# have changed. It includes pods that are not ready, because they must find each other to
# become ready. xDS clients connect to the name of the Service.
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
---
# Tells your DNS provider or CDN whether this region should take a service's traffic. Route
# one path of your ingress to it (docs/failover/outside-traffic.md).
apiVersion: v1
kind: Service
metadata:
  name: federator-outside
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  selector:
    app.kubernetes.io/name: federator
  ports:
    - name: http
      protocol: TCP
      port: 80
      targetPort: outside
