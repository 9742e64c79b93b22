# Runs the replicas on the network of their nodes, for an API server that cannot reach the
# webhook at a pod's address (docs/install/providers.md). A node can run only one replica. The
# restricted Pod Security Standard does not allow the host's network.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - networkpolicy.yaml
patches:
  - path: namespace.yaml
  - path: statefulset.yaml
