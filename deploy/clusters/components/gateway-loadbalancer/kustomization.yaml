# Other networks reach the gateways through one TCP load balancer. The replicas read its address.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
