# docs/install/helm.md describes these values, with examples for Argo CD and Flux.

# Required: the region of this cluster, such as us-west. To add a cluster to an existing region,
# also set cluster, and create the join token in that region (docs/operate/clusters.md).
region: ""
# The cluster's name, one or two DNS labels. The default is the region.
cluster: ""

# Set these two only in the first cluster, which creates the federation. Every other cluster
# joins with the token in the Secret federator-join, or with "federator join".
# The name of the federation, such as acme.example.
trustDomain: ""
# The public key (age1...) that "federator recovery-key FILE" prints. It is not a secret.
recoveryRecipient: ""
# A date (2030-01-31, in UTC) or a time (2030-01-31T18:00:00Z) from which those two are ignored.
# They require it. Use tomorrow's date: a cluster that you rebuild later then waits for a join
# token, and does not create a second federation with the same name.
createBefore: ""

# The cluster's network, such as aws-east (docs/install/networks.md). It adds gateways, through which
# workloads call those in other networks. It cannot be changed after the cluster has joined.
# In a cluster that joined without one, set it to "default" to add the gateways.
network: ""

# How other clusters reach the replicas: pod, hostport, loadbalancer or shared-loadbalancer.
# The default is pod, or shared-loadbalancer if network is set.
expose: ""
# Annotations for the Services of "expose: loadbalancer" and "expose: shared-loadbalancer".
loadBalancerAnnotations: {}

# Runs a privileged DaemonSet in kube-system that sees, moves and rescues the connections of pods
# (docs/reference/security.md).
nodeDaemon: false

# Transparent sidecars (docs/mesh/sidecars.md). Only the pods of namespaces with the label
# federator.dev/inject=enabled get one.
sidecars:
  enabled: false
  # What redirects a pod's traffic: "init", a container with NET_ADMIN in each pod, or "cni", a
  # DaemonSet in kube-system, for namespaces under a Pod Security Standard (docs/mesh/sidecars.md).
  capture: init
  # The image of Envoy, as NAME:TAG or NAME@DIGEST. The default is the official image.
  envoyImage: ""
  # The nodes' CNI directories, for "capture: cni".
  cniConfigDir: /etc/cni/net.d
  cniBinaryDir: /opt/cni/bin
  # The replicas' port that the API server calls. Use 10250 in a private GKE cluster.
  webhookPort: 7448
  # Runs the replicas on the host's network, one on each node, for an API server that cannot
  # reach pods (docs/install/providers.md). It requires the privileged Pod Security Standard.
  webhookHostNetwork: false

# Runs the Gateways of the class federator (docs/ingress/set-up.md). It adds a controller
# that may read Secrets and create Deployments in all namespaces.
ingress:
  enabled: false
  # The image of Envoy, as NAME:TAG or NAME@DIGEST. The default is the official image.
  envoyImage: ""

# Runs the Envoys of egress gateways (docs/mesh/egress-gateways.md).
egressGateway:
  enabled: false
  replicas: 2
  # The labels and the taints of the nodes that have the exit addresses.
  nodeSelector: {}
  tolerations: []
  # The image of Envoy, as NAME:TAG or NAME@DIGEST. The default is the official image.
  envoyImage: ""

# Omits the pods' fixed user and group IDs, which OpenShift refuses (docs/install/providers.md).
openshift: false

# Stops all replicas, and keeps their volumes and load balancers.
paused: false

# The StorageClass of the replicas' volumes. The default is the cluster's default class.
storageClass: ""
# Uses no persistent volumes, for tests. The region is lost if all its pods are deleted.
ephemeral: false

# Fields of the agent's configuration (docs/reference/configuration.md), merged into files/agent.yaml.
agentConfig: {}

dns:
  # Runs a Job that makes the cluster's DNS forward the federation's zone to federator: CoreDNS,
  # kube-dns, or that of OpenShift or RKE2. Another Job reverts that when the release is uninstalled.
  configureCoreDNS: false
  # A fixed address for the Service federator-dns, if you manage the Corefile yourself.
  clusterIP: ""

# The CRDs are upgraded with the release, and are kept when it is uninstalled.
crds:
  # The CRDs of federator.dev.
  federator: true
  # The CRDs of the Multi-Cluster Services API. Helm and Flux skip those that have another
  # owner. Argo CD cannot detect that, so set this to false if the cluster already has them.
  multiCluster: true

networkPolicy:
  # The NetworkPolicies of the replicas and the gateways.
  enabled: true
  # Admits only the gateways' own range of ports, and so closes their metrics port to other
  # namespaces. Set it only if your network plugin supports endPort.
  portRanges: false

# Adds the ClusterRoles federator-exports and federator-policies to the built-in roles admin and
# edit, so that the users of every namespace can export services, or write routes and policies.
aggregateRoles:
  exports: false
  policies: false

# Objects for the Prometheus Operator, with the labels by which your Prometheus selects them.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Settings of the pods.
imagePullSecrets: []
podLabels: {}
podAnnotations: {}
tolerations: []
affinity: {}
priorityClassName: ""

# The defaults below come from deploy/clusters, and make chart updates them.

# The container image. A digest (sha256:...) takes precedence over the tag.
image:
  digest: ""
  pullPolicy: IfNotPresent
  repository: federator.invalid/federator
  tag: dev

# The number of replicas, 1 to 9.
replicas: 3

# The size of each replica's volume. It cannot be changed later.
storageSize: 2Gi

# The resources of each replica.
resources:
  limits:
    memory: 2Gi
  requests:
    cpu: 100m
    memory: 128Mi

# The labels of the nodes that may run federator.
nodeSelector:
  kubernetes.io/os: linux

# The gateways, if network is set. With 0 replicas, the cluster uses those of another cluster in its network.
gateway:
  affinity: {}
  image:
    digest: ""
    pullPolicy: IfNotPresent
    repository: envoyproxy/envoy
    tag: distroless-v1.40.2
  podAnnotations: {}
  replicas: 2
  resources:
    limits:
      memory: 1Gi
    requests:
      cpu: 100m
      memory: 128Mi
  serviceAnnotations: {}
