# The DaemonSet to which the components node-daemon and sidecars-cni give work. sidecars-cni
# includes it. Its objects are in kube-system, so the overlay must not set a namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - daemonset.yaml
