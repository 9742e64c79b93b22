# A gateway of its own for TCP and TLS, whose backend also has a split inside the mesh.
apiVersion: apps/v1
kind: Deployment
metadata: {name: gate, namespace: gates}
spec:
  template:
    metadata: {labels: {istio: data}}
    spec: {serviceAccountName: gate}
---
apiVersion: v1
kind: Service
metadata:
  name: gate
  namespace: gates
  annotations: {cloud.example/internal: "true", meta.helm.sh/release-name: gate}
spec:
  type: LoadBalancer
  loadBalancerSourceRanges: [10.0.0.0/8]
  selector: {istio: data}
  ports: [{name: tcp, port: 5432}, {name: tls, port: 443, targetPort: 8443}]
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: data}
spec:
  selector: {app: db}
  ports: [{name: tcp, port: 5432}]
---
apiVersion: networking.istio.io/v1
kind: Gateway
metadata: {name: data, namespace: data}
spec:
  selector: {istio: data}
  servers:
    - port: {number: 5432, name: tcp, protocol: TCP}
      hosts: ["*"]
    - port: {number: 443, name: tls, protocol: TLS}
      hosts: ["*.data.example.com"]
      tls: {mode: PASSTHROUGH}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: outside, namespace: data}
spec:
  hosts: ["*.data.example.com"]
  gateways: [data]
  tcp:
    - route: [{destination: {host: db}}]
  tls:
    - match: [{port: 443, sniHosts: [files.data.example.com]}]
      route: [{destination: {host: files.storage.svc.cluster.local, port: {number: 8443}}}]
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: inside, namespace: data}
spec:
  hosts: [db]
  tcp:
    - route: [{destination: {host: replica, port: {number: 5432}}}]
