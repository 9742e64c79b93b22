# The Envoys of egress gateways (docs/mesh/egress-gateways.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - deployment.yaml
  - service.yaml
patches:
  - path: statefulset.yaml
