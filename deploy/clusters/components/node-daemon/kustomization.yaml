# Sees, moves and rescues the connections of pods from their node. List it after the component
# node, or after sidecars-cni, which includes that.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
patches:
  - path: config.yaml
  - path: daemonset.yaml
