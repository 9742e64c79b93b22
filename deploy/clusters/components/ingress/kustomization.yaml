# Runs the Gateways of the class federator (docs/ingress/set-up.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - controller-rbac.yaml
  - controller.yaml
patches:
  - path: statefulset.yaml
