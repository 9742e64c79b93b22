# A sidecar calls a Service with HTTP and one with TCP, a clusterset IP, a pod, and an unknown address.
clients: [sidecar]
signals: true
identity: shop/checkout-v2
dials: ["10.96.0.1:8080", "10.96.0.3:5432", "10.96.1.1:8080", "10.1.0.31:5432", "10.96.9.9:80"]
