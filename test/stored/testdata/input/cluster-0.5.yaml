apiVersion: federator.dev/v1alpha1
kind: FederationPolicy
metadata: {name: from-cluster}
spec:
  exceptNamespaces: [shop, store]
  access:
    allow: [{name: backup, callers: [backup/agent]}]
---
apiVersion: federator.dev/v1alpha1
kind: NamespacePolicy
metadata: {namespace: store, name: mtls}
spec:
  mtls: {mode: Permissive}
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {namespace: store, name: partner}
spec:
  hosts: [api.partner.example]
  ports: [{port: 443, protocol: TLS}]
  via: partners
---
apiVersion: federator.dev/v1alpha1
kind: EgressPolicy
metadata: {namespace: store, name: outside}
spec:
  defaultDeny: true
  allow: [{externalServices: [partner]}]
