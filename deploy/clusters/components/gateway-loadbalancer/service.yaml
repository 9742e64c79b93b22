apiVersion: v1
kind: Service
metadata:
  name: federator-gateway
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-gateway
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: federator-gateway
  ports:
    - name: tunnel
      protocol: TCP
      port: 7445
      targetPort: tunnel
