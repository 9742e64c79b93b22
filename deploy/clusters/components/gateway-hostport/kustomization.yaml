# Other networks reach each gateway at its node's address, so a node can run only one. Requires
# the component hostport, which relaxes the Pod Security Standard.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
