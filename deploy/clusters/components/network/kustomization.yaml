# Puts the cluster into a named network (docs/install/networks.md). The overlay sets the key network of
# the ConfigMap federator. Add the component gateway too, unless the cluster uses the gateways of
# another cluster in its network, and a component that exposes the replicas.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
patches:
  - path: config.yaml
  - path: statefulset.yaml
