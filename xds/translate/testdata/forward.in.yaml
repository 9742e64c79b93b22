# TCP ports for a service with mTLS and an access log, and for a service that does not exist.
clients: [envoy]
proxy: {listen: "", services: [], forward: {"127.0.0.1:5432": db.shop, "127.0.0.1:6379": cache.shop}}
stored:
  - {kind: mtls, name: shop/db, spec: {}}
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {name: db, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: db}]
  accessLog: {}
