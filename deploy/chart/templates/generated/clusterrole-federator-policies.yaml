{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- with and (dig "policies" false (default dict $.Values.aggregateRoles)) (dict "rbac.authorization.k8s.io/aggregate-to-admin" "true" "rbac.authorization.k8s.io/aggregate-to-edit" "true") }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-policies
rules:
- apiGroups:
  - federator.dev
  resources:
  - resolutionpolicies
  - trafficpolicies
  - telemetrypolicies
  - accesspolicies
  - mtlspolicies
  - namespacepolicies
  - egresspolicies
  - externalservices
  - rollouts
  - drills
  - evacuations
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
  - delete
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - httproutes
  - grpcroutes
  - referencegrants
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
  - delete
