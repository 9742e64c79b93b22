# Injects sidecars into the pods of namespaces with the label federator.dev/inject=enabled
# (docs/mesh/sidecars.md). In another namespace than federator-system, also change that name in the
# selectors of webhook.yaml.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - service.yaml
  - webhook.yaml
patches:
  - path: statefulset.yaml
