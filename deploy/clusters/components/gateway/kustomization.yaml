# The gateways that carry traffic to and from other networks. Requires the component network,
# and either gateway-loadbalancer or gateway-hostport.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - deployment.yaml
  - networkpolicy.yaml
