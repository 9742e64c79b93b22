# The team's own Prometheus. Like a PodMonitor, it finds the pods of web without their Service.
apiVersion: v1
kind: Namespace
metadata: {name: monitoring}
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: web-metrics}
spec:
  clusterIP: None
  selector: {app: web}
---
apiVersion: v1
kind: ConfigMap
metadata: {namespace: monitoring, name: prometheus}
data:
  config.yaml: |
    scrape_configs:
      - job_name: shop/web
        scrape_interval: 2s
        dns_sd_configs: [{names: [web-metrics.shop.svc.cluster.local.], type: A, port: 8080, refresh_interval: 5s}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: monitoring, name: prometheus}
spec:
  selector: {matchLabels: {app: prometheus}}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      containers:
        - name: prometheus
          image: federator.test/prometheus:1
          args: [--config.file=/config/config.yaml, --storage.tsdb.path=/data]
          resources: {requests: {cpu: 50m}}
          readinessProbe: {httpGet: {path: /-/ready, port: 9090}, periodSeconds: 2, timeoutSeconds: 5}
          volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
      volumes: [{name: config, configMap: {name: prometheus}}, {name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {namespace: monitoring, name: prometheus}
spec:
  selector: {app: prometheus}
  ports: [{port: 9090}]
