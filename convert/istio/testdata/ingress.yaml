# Two Gateways of one deployment, VirtualServices that share a host, a delegate, and policies at the edge.
apiVersion: networking.istio.io/v1
kind: Gateway
metadata: {name: public, namespace: edge}
spec:
  selector: {istio: ingressgateway}
  servers:
    - port: {number: 80, name: http, protocol: HTTP}
      hosts: ["*.example.com"]
      tls: {httpsRedirect: true}
    - port: {number: 443, name: https, protocol: HTTPS}
      hosts: ["*.example.com"]
      tls: {mode: SIMPLE, credentialName: example-com}
---
apiVersion: networking.istio.io/v1
kind: Gateway
metadata: {name: partners, namespace: shop}
spec:
  selector: {app: istio-ingressgateway}
  servers:
    - port: {number: 8443, name: https, protocol: HTTPS}
      hosts: [./partners.example.com]
      tls: {mode: MUTUAL, credentialNames: [partners]}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: site, namespace: shop}
spec:
  hosts: ["*.example.com"]
  gateways: [edge/public, partners]
  http:
    - match: [{uri: {exact: /robots.txt}, gateways: [edge/public], scheme: {exact: https}}]
      directResponse: {status: 200, body: {string: "User-agent: *"}}
      headers: {response: {set: {cache-control: max-age=60}}}
    - route: [{destination: {host: web, port: {number: 80}}}]
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: api, namespace: shop}
spec:
  hosts: [api.example.com]
  gateways: [edge/public]
  http:
    - match: [{uri: {prefix: /admin/}}]
      fault: {abort: {httpStatus: 403, percentage: {value: 100}}}
      route: [{destination: {host: web, port: {number: 80}}}]
    - match: [{uri: {prefix: /billing/}}]
      timeout: 2s
      delegate: {name: billing, namespace: billing}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: billing, namespace: billing}
spec:
  http:
    - match: [{uri: {prefix: /billing/v2/}}]
      route: [{destination: {host: invoices, port: {number: 8080}}}]
      headers: {request: {add: {x-edge: "yes"}, remove: [x-debug]}}
      corsPolicy:
        allowOrigins: [{exact: "https://www.example.com"}]
        allowMethods: [GET, POST]
        allowHeaders: [authorization]
        exposeHeaders: [x-total]
        allowCredentials: true
        maxAge: 24h
---
apiVersion: security.istio.io/v1
kind: RequestAuthentication
metadata: {name: login, namespace: istio-system}
spec:
  selector: {matchLabels: {istio: ingressgateway}}
  jwtRules:
    - issuer: https://login.example.com
      jwksUri: https://login.example.com/keys
      audiences: [shop]
      fromHeaders: [{name: x-token}]
      fromCookies: [token]
      outputClaimToHeaders: [{claim: sub, header: x-user}]
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: staff, namespace: istio-system}
spec:
  selector: {matchLabels: {app: istio-ingressgateway}}
  rules:
    - from: [{source: {requestPrincipals: ["https://login.example.com/*"], remoteIpBlocks: [198.51.100.0/24]}}]
      when: [{key: "request.auth.claims[realm][roles]", values: [staff]}]
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: blocked, namespace: istio-system}
spec:
  selector: {matchLabels: {app: istio-ingressgateway}}
  action: DENY
  rules:
    - from: [{source: {ipBlocks: [198.51.100.7]}}]
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: opa, namespace: istio-system}
spec:
  selector: {matchLabels: {istio: ingressgateway}}
  action: CUSTOM
  provider: {name: opa}
  rules: [{}]
---
apiVersion: install.istio.io/v1alpha1
kind: IstioOperator
spec:
  components:
    ingressGateways:
      - name: istio-ingressgateway
        k8s:
          replicaCount: 2
          serviceAnnotations: {networking.gke.io/load-balancer-type: Internal}
          service:
            loadBalancerSourceRanges: [198.51.0.0/16]
            ports: [{port: 80}, {port: 443}, {port: 8443}]
  meshConfig:
    extensionProviders:
      - name: opa
        envoyExtAuthzHttp: {service: opa.auth.svc.cluster.local, port: 8181, headersToUpstreamOnAllow: [x-role], failOpen: true}
