# External services of each protocol. The egress rules allow all but one, and another namespace's has no effect.
clients: [sidecar]
signals: true
identity: shop/checkout
dials: ["10.96.9.9:443"]
egress:
  enforced:
    services: [db, storage]
    allow: [{network: 192.0.2.0/24, ports: [443]}]
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: storage, namespace: shop}
spec:
  hosts: ["*.storage.example", login.storage.example]
  ports: [{port: 443, protocol: TLS}]
  accessLog: {errorsOnly: true}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: db, namespace: shop}
spec:
  hosts: [db.shop.example]
  networks: [198.51.100.0/24]
  ports: [{port: 5432, protocol: TCP}]
  timeouts: {connect: 2s, idle: 1h}
  circuitBreaker: {maxConnections: 10}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: unlisted, namespace: shop}
spec:
  hosts: [api.payments.example]
  ports: [{port: 443, protocol: HTTP, tls: {}}]
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: db, namespace: bank}
spec:
  hosts: [db.bank.example]
  ports: [{port: 3306, protocol: TCP}]
