apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: federator
      federator.dev/metrics: "true"
  endpoints:
    - port: http
      path: /metrics
      # The label service of a metric names a service of the mesh, and not the Service that is scraped.
      honorLabels: true
