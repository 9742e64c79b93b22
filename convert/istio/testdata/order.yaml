# Rules whose first match is not the most specific.
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{name: http, port: 80}]
---
apiVersion: networking.istio.io/v1alpha3
kind: VirtualService
metadata: {name: web}
spec:
  hosts: [web]
  http:
    - name: header-first
      match: [{headers: {x-user: {prefix: qa-}}}]
      route: [{destination: {host: qa, port: {number: 80}}}]
    - name: strips-prefix
      match: [{uri: {prefix: /docs/}}]
      rewrite: {uri: /, authority: docs.internal}
      route: [{destination: {host: docs, port: {number: 80}}}]
    - name: short-expression
      match: [{uri: {regex: '/a.*\.js'}}]
      route: [{destination: {host: assets, port: {number: 80}}}]
    - name: prefix
      match: [{uri: {prefix: /api/internal}, method: {regex: GET|HEAD}}]
      route: [{destination: {host: api, port: {number: 80}}}]
    - name: unreachable
      match: [{uri: {exact: /api/internal/users}, method: {exact: GET}}]
      route: [{destination: {host: users, port: {number: 80}}}]
    - name: differs
      match: [{uri: {prefix: /old}}]
      rewrite: {uri: /new}
      route: [{destination: {host: web}}]
    - name: any-case
      match: [{uri: {exact: /Login}, ignoreUriCase: true, queryParams: {next: {}}}]
      redirect: {uri: /signin, authority: login.example.com}
    - route: [{destination: {host: web}}]
