# Other clusters reach the replicas through one TCP LoadBalancer Service with a port for each.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
patches:
  - path: config.yaml
  - path: statefulset.yaml
