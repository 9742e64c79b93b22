package install

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/ingress/provisioner"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/mesh/inject"
)

// Facts are a snapshot of a cluster's state. [Look] collects them, and the commands derive problems and next steps from them.
type Facts struct {
	// Context is the kubeconfig context of the cluster, and Namespace is federator's namespace there.
	Context, Namespace string
	// Unreachable says why the API server did not respond, or stopped responding. The other fields may then be incomplete.
	Unreachable string
	// ID identifies the cluster independently of the context. It is "" if the user may not read it.
	ID string
	// Server is the version of the API server, such as v1.34.4; Minor is 34 then.
	Server string
	Minor  int
	// Ahead is how far the API server's clock is ahead of this machine's, accurate to about two seconds. HasClock is false
	// if the server sent no date.
	Ahead    time.Duration
	HasClock bool
	// Definitions are the served versions of the CRDs of the Multi-Cluster Services API, by plural name. A missing CRD has
	// no entry.
	Definitions map[string][]string
	// Own is the same for federator's own CRDs.
	Own map[string][]string
	// Denied lists the required permissions that the user lacks. Unknown says why they could not be checked.
	Denied  []Right
	Unknown string

	// HasNamespace is true if the namespace exists, and Ending if it is being deleted.
	HasNamespace, Ending bool
	// Elsewhere is set if federator is installed in another namespace, and names that namespace.
	Elsewhere string
	// Installed is true if the StatefulSet exists. The following fields describe it.
	Installed       bool
	Image           string
	Replicas, Ready int
	// Revision is the StatefulSet's update revision, or "" until its controller has observed
	// the spec. Current is the number of pods with that revision.
	Revision string
	Current  int
	// Ephemeral is true if the pods have no persistent volumes. StorageClass is the class of their volumes, or "" for the
	// default. Monitored is true if a ServiceMonitor exists.
	Ephemeral    bool
	StorageClass string
	Monitored    bool
	// Region, Cluster and Expose come from the ConfigMap federator.
	Region, Cluster, Expose string
	// Network is the network in that ConfigMap. It is "" for an installation without one, which is
	// in the default network and has no gateways.
	Network string
	// NodeDaemon is true if that ConfigMap says that the installation has the node daemon.
	NodeDaemon bool
	// GatewayReplicas and GatewayImage describe the Deployment of the gateways. NoGateway is true
	// if the cluster was installed with a network, but without that Deployment.
	GatewayReplicas int
	GatewayImage    string
	NoGateway       bool
	// Disruptions is true if the PodDisruptionBudget exists.
	Disruptions bool
	// Founding is the trust domain that the first pod is configured to create, and Founded is
	// true once it has. Recipient is the public recovery key.
	Founding, Recipient string
	Founded             bool
	Pods                []Pod
	// Secret is the Secret with the first pod's token, nil if there is none.
	Secret *JoinSecret
	// Waits is true if the first pod says that it waits for a token.
	Waits bool
	// Ran is true if a replica has ever run here as a member of a federation, or if that cannot be determined.
	Ran bool
	// Networks are the nodes' pod CIDRs, and Nodes their addresses. Both are empty if the user may not list nodes.
	Networks []netip.Prefix
	Nodes    []netip.Addr
	// Balancers maps the name of each LoadBalancer Service to its address, or to "" if it has none yet.
	Balancers map[string]string
	// BalancerLacks says, for each Service without an address, what is pending and why.
	BalancerLacks map[string]string
	// NoBalancer lists the pods' Services that are missing.
	NoBalancer []string
	// DNS describes the cluster's DNS server.
	DNS DNSFacts

	// Agent is a replica's status. It is nil if no replica responds, and NoAnswer then says why.
	Agent    *pb.StatusResponse
	NoAnswer string

	// members are the replicas of all regions, as that replica knows them.
	members []*pb.Member
	// cloudRegion is the label topology.kubernetes.io/region of the nodes.
	cloudRegion string

	// helm is true if the StatefulSet comes from the Helm chart. helmRelease is the name of its
	// release, or "" if a tool such as Argo CD applied the rendered chart.
	helm        bool
	helmRelease string
	// unusedBalancers are the Services of type LoadBalancer that no pod uses.
	unusedBalancers []string
	// withoutSharedPort are the pods for which the shared load balancer has no port.
	withoutSharedPort []string
	sidecarSettings   inject.Installation
	gateway           gatewayFacts
	ingress           provisioner.Snapshot
	// features are the snapshots of features, such as sidecars, that the check command examines.
	features  []installed.Snapshot
	heldNames installed.Snapshot // read only if no replica is ready
	// injected, dependents and keptNames are the workloads and names that need the replicas. Look reads them only before a removal.
	injected, dependents, keptNames installed.Snapshot
	// foundingExpired is true if the installation asks for a new trust domain, but only until a time that has passed.
	foundingExpired bool
	// kept are the replicas' volumes, if their StatefulSet is gone.
	kept []corev1.PersistentVolumeClaim
	// passesNetwork is true if the StatefulSet's pod template has --network. templateNetwork is its networkAnnotation.
	passesNetwork   bool
	templateNetwork string
}

// Pod is a pod of federator.
type Pod struct {
	Name, UID string
	Ready     bool
	Running   bool
	// Waits is true if the pod has an empty disk and waits for a token.
	Waits   bool
	Address netip.Addr
	// Revision is the StatefulSet revision that created the pod.
	Revision string
	// Trouble is the reason that Kubernetes gives for a pod that is not running or not ready.
	Trouble string
	// Says is the latest log message about what the pod is waiting for or failed at.
	Says string

	// warning is like Says, but includes the warnings that are normal while a region forms.
	warning string
	// hasOwnBalancers is true if the pod was configured to use load balancers of its own (--expose loadbalancer).
	hasOwnBalancers bool
	// sharesBalancer is true if the pod was configured to use the shared load balancer.
	sharesBalancer bool
	// network is the pod's networkAnnotation: the network for which the pod was started.
	network string
}

// JoinSecret describes a Secret with a join token. It does not contain the token.
type JoinSecret struct {
	UID string
	// TrustDomain is the token's trust domain. It is set only on Secrets that this package created.
	TrustDomain string
	// Expose is the --expose mode of the replicas that the token names.
	Expose  string
	Expires time.Time
}

// Right is an RBAC permission that the user needs.
type Right struct {
	Verb, Group, Resource, Subresource string
	// Namespace is empty for a cluster-wide permission.
	Namespace string
}

// String formats the permission as the arguments of kubectl auth can-i.
func (r Right) String() string {
	s := r.Verb + " " + r.Resource
	if r.Group != "" {
		s += "." + r.Group
	}
	if r.Subresource != "" {
		s += "/" + r.Subresource
	}
	if r.Namespace != "" {
		s += " -n " + r.Namespace
	}
	return s
}

// at returns the installation, for suggested commands.
func (f *Facts) at() installed.Target {
	return installed.Target{Context: f.Context, Namespace: f.Namespace, Helm: f.helm, HelmRelease: f.helmRelease}
}

// now converts a local time to the API server's clock, if the offset is known. The replicas' clocks are close to that clock.
func (f *Facts) now(local time.Time) time.Time { return local.Add(f.Ahead) }

// trustDomain returns the trust domain of the cluster's replicas, or "" if none responds.
func (f *Facts) trustDomain() string { return f.Agent.GetTrustDomain() }

// region returns the replica's status of the named region, or nil if that is not in the federation.
func (f *Facts) region(name string) *pb.RegionStatus {
	for _, r := range f.Agent.GetRegions() {
		if r.GetName() == name && !r.GetRemoved() {
			return r
		}
	}
	return nil
}

// removed reports whether a region was removed and has not rejoined.
func (f *Facts) removed(name string) bool {
	return f.region(name) == nil && slices.ContainsFunc(f.Agent.GetRegions(), func(r *pb.RegionStatus) bool { return r.GetName() == name })
}

// firstPod is the pod that joins or creates the trust domain. It then invites the other pods.
const firstPod = "federator-0"
