# Captures the traffic of injected pods from their node, so that they need no privileges
# (docs/mesh/injection.md). Requires the component sidecars. Its objects are in kube-system, so
# the overlay that adds it must not set a namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../node
patches:
  - path: daemonset.yaml
  - path: statefulset.yaml
