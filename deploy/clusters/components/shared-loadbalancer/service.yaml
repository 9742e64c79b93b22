# The Service has no selector. Each pod maintains an EndpointSlice for the port that has its name.
# For more replicas, add ports.
apiVersion: v1
kind: Service
metadata:
  name: federator-replicas
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  type: LoadBalancer
  # Local has one health check for all ports, which would also pass on the nodes of other replicas.
  externalTrafficPolicy: Cluster
  ports:
    - name: federator-0
      protocol: TCP
      port: 7450
      targetPort: 7443
    - name: federator-1
      protocol: TCP
      port: 7451
      targetPort: 7443
    - name: federator-2
      protocol: TCP
      port: 7452
      targetPort: 7443
