# What cannot be converted, and mistakes.
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: web}
spec:
  hosts: [web, web.default]
  http:
    - match: [{sourceLabels: {app: tester}}]
      route: [{destination: {host: web, subset: next}}]
    - match: [{uri: {prefix: /private/}, withoutHeaders: {x-staff: {}}}]
      directResponse: {status: 403}
    - match: [{uri: {prefix: /v1/}}]
      rewrite: {uriRegexRewrite: {match: ^/v1/(.*), rewrite: /\1}}
      route: [{destination: {host: web}}]
    - route: [{destination: {host: web, subset: stable}}]
      timeout: 5
      retrys: {attempts: 2}
      fault: {delay: {fixedDelay: 2s, percentage: {value: 10}}}
      headers: {request: {set: {x-client: "%DOWNSTREAM_REMOTE_ADDRESS%"}}}
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: web}
spec:
  host: web
  trafficPolicy:
    loadBalancer: {consistentHash: {useSourceIp: true}}
    connectionPool: {tcp: {connectTimeout: 30ms}}
    outlierDetection: {consecutiveGatewayErrors: 2, minHealthPercent: 0}
  subsets: [{name: stable, labels: {version: v1}}]
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: misspelled, namespace: shop}
spec:
  acton: DENY
  rules: [{from: [{source: {namespaces: [sandbox]}}]}]
---
apiVersion: security.istio.io/v1
kind: RequestAuthentication
metadata: {name: tokens, namespace: billing}
spec:
  jwtRules: [{issuer: "https://login.example.com"}]
---
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata: {name: lua}
spec: {}
