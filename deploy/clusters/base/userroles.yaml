# Roles for the users of a namespace. Nothing is bound to them: bind one in a namespace, or add it
# to the built-in roles admin and edit with a label (docs/reference/installation.md).
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator-exports
  labels:
    app.kubernetes.io/name: federator
rules:
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceexports]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceimports]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator-policies
  labels:
    app.kubernetes.io/name: federator
rules:
  - apiGroups: [federator.dev]
    resources: [resolutionpolicies, trafficpolicies, telemetrypolicies, accesspolicies, mtlspolicies, namespacepolicies, egresspolicies, externalservices, rollouts, drills, evacuations]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [httproutes, grpcroutes, referencegrants]
    verbs: [get, list, watch, create, update, patch, delete]
