# The cluster eu-central, which is a region of its own. kubectl apply -k deploy/clusters/eu-central
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
replicas:
  - name: federator
    count: 3
images:
  - name: federator.dev/federator
    newName: federator.dev/federator # replace this with your repository
    newTag: -set-your-image # not a valid tag, so that no cluster pulls the placeholder
patches:
  - patch: |
      apiVersion: v1
      kind: ConfigMap
      metadata:
        name: federator
        namespace: federator-system
      data:
        region: eu-central
        cluster: eu-central
