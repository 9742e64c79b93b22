# The CustomResourceDefinitions that federator works with, applied once per cluster:
# kubectl apply -k deploy/clusters/crds
#
# multicluster.x-k8s.io is the Multi-Cluster Services API, v0.5.2 of
# sigs.k8s.io/mcs-api (config/crd), unchanged; leave it out where another
# implementation has installed it. federator.dev is federator's own, made by make
# generate of the types in replica/v1alpha1.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - multicluster.x-k8s.io_serviceexports.yaml
  - multicluster.x-k8s.io_serviceimports.yaml
  - federator.dev_accesspolicies.yaml
  - federator.dev_drills.yaml
  - federator.dev_edgepolicies.yaml
  - federator.dev_egressgateways.yaml
  - federator.dev_egresspolicies.yaml
  - federator.dev_evacuations.yaml
  - federator.dev_externalservices.yaml
  - federator.dev_federationpolicies.yaml
  - federator.dev_mtlspolicies.yaml
  - federator.dev_namespacepolicies.yaml
  - federator.dev_resolutionpolicies.yaml
  - federator.dev_rollouts.yaml
  - federator.dev_telemetrypolicies.yaml
  - federator.dev_trafficpolicies.yaml
