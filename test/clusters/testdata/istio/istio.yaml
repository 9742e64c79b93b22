apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: catalog}
spec:
  host: catalog
  subsets:
    - {name: v1, labels: {version: v1}}
    - {name: v2, labels: {version: v2}}
    - {name: shadow, labels: {version: shadow}}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: catalog}
spec:
  hosts: [catalog]
  http:
    # This rule comes first, although the later ones have more specific matches.
    - match: [{headers: {x-group: {exact: testers}}}]
      route: [{destination: {host: catalog, subset: v2}}]
    - match: [{uri: {prefix: /mirrored}}]
      route: [{destination: {host: catalog, subset: v1}}]
      mirror: {host: catalog, subset: shadow}
    - match: [{uri: {prefix: /retried}}]
      route: [{destination: {host: catalog, subset: v1}}]
      retries: {attempts: 2, retryOn: 5xx}
    - match: [{uri: {exact: /faulty}}]
      route: [{destination: {host: catalog, subset: v1}}]
      fault:
        delay: {fixedDelay: 1s, percentage: {value: 100}}
        abort: {httpStatus: 502, percentage: {value: 100}}
    - route:
        - {destination: {host: catalog, subset: v1}, weight: 75}
        - {destination: {host: catalog, subset: v2}, weight: 25}
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: stock}
spec:
  host: stock
  trafficPolicy:
    outlierDetection: {consecutive5xxErrors: 2, baseEjectionTime: 10m, maxEjectionPercent: 50}
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata: {name: default, namespace: istio-system}
spec:
  mtls: {mode: STRICT}
---
# The test has no sidecar, and gives the client its orders in plaintext.
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  mtls: {mode: PERMISSIVE}
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: stock}
spec:
  selector: {matchLabels: {app: stock}}
  rules:
    - from: [{source: {principals: [cluster.local/ns/moved/sa/client]}}]
      to: [{operation: {methods: [GET], paths: [/items/*]}}]
    - from: [{source: {principals: [cluster.local/ns/istio-system/sa/istio-ingressgateway-service-account]}}]
      to: [{operation: {paths: [/public]}}]
---
apiVersion: networking.istio.io/v1
kind: Gateway
metadata: {name: public}
spec:
  selector: {istio: ingressgateway}
  servers:
    - port: {number: 80, name: http, protocol: HTTP}
      hosts: ["*"]
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: public}
spec:
  hosts: ["*"]
  gateways: [public]
  http:
    - match: [{uri: {prefix: /stock/}}]
      rewrite: {uri: /}
      route: [{destination: {host: stock}}]
    - match: [{uri: {prefix: /catalog}}]
      route: [{destination: {host: catalog, subset: v2}}]
    - match: [{uri: {exact: /all}}]
      route: [{destination: {host: catalog}}]
