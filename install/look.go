package install

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/install/keeping"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/mesh/sidecarcheck"
	"github.com/federator/federator/replica/objectsync"
	"github.com/federator/federator/replica/v1alpha1"
)

// The annotations of a Secret that this package made, besides [pod.ExpiresAnnotation].
const (
	trustDomainAnnotation = "federator.dev/trust-domain"
	exposeAnnotation      = "federator.dev/expose"
)

const lookTimeout = 30 * time.Second

// Look collects the facts of a cluster, including the permissions that the user lacks for the
// purposes. Unreadable facts are omitted. An unreachable API server is recorded in the facts.
func Look(ctx context.Context, c *laptop.Cluster, purposes ...Purpose) Facts {
	f, ok := reach(ctx, c)
	if !ok {
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	f.DNS = LookDNS(ctx, c)
	f.lookAtInstallation(ctx, c)
	if f.sidecarSettings.Enabled && slices.Contains(purposes, ToUninstall) {
		purposes = append(slices.Clone(purposes), ToRemoveSidecars)
	}
	if f.NodeDaemon && slices.Contains(purposes, ToUninstall) {
		purposes = append(slices.Clone(purposes), ToRemoveDaemonSet)
	}
	if f.ingress.Enabled && slices.Contains(purposes, ToUninstall) {
		purposes = append(slices.Clone(purposes), ToRemoveIngress)
	}
	missing, err := denied(ctx, c, needsWithDNS(c.Namespace, purposes, &f.DNS))
	f.Denied = missing
	if err != nil {
		f.Unknown = err.Error() // why the permissions could not be checked
	}
	f.lookAtCRDs(ctx, c)
	f.lookAtNodes(ctx, c)
	f.Elsewhere = elsewhere(ctx, c)
	f.lookAtReplicas(ctx, c)
	f.dropUnusedNetworks()
	if f.Ready == 0 && slices.Contains(purposes, ToAsk) {
		f.heldNames = keeping.LookAtHeld(ctx, c)
	}
	if f.Installed && slices.Contains(purposes, ToAsk) { // the facts that the check command examines
		f.unusedBalancers = f.balancers().lookAtUnused(ctx, c)
		if f.gateway.hasUnusedBalancer(ctx, c, f.NoGateway) {
			f.unusedBalancers = append(f.unusedBalancers, gatewayName)
		}
		f.DNS.lookAtEffect(ctx, c, f.Pods, f.Agent.GetZone())
		now := f.now(time.Now())
		f.features = []installed.Snapshot{
			sidecarcheck.LookAtMeshed(ctx, c, now),
			sidecarcheck.LookAtInjection(ctx, c, f.sidecarSettings, now),
			lookAtRoutes(ctx, c),
			keeping.LookAtRequests(ctx, c),
		}
		if f.NodeDaemon {
			f.features = append(f.features, lookAtNodeDaemons(ctx, c))
		}
		f.ingress.LookAtKinds(ctx, c)
	}
	if slices.ContainsFunc(purposes, func(p Purpose) bool { return p == ToAsk || p == ToRemoveIngress || p == ToUnlink }) {
		f.ingress.LookAtGateways(ctx, c)
	}
	if f.HasNamespace && !f.Installed {
		f.kept = keptVolumes(ctx, c)
	}
	if slices.Contains(purposes, ToUninstall) || slices.Contains(purposes, ToUnlink) {
		f.dependents = sidecarcheck.LookAtDependents(ctx, c)
		f.keptNames = keeping.LookAtDependents(ctx, c)
	}
	if f.sidecarSettings.Enabled && (slices.Contains(purposes, ToRemoveSidecars) || slices.Contains(purposes, ToUnlink)) {
		f.injected = sidecarcheck.LookAtInjected(ctx, c)
	}
	return f
}

// Again is a cheaper [Look] for polling. It collects only the facts that change during a join.
func Again(ctx context.Context, c *laptop.Cluster) Facts {
	f, ok := reach(ctx, c)
	if !ok {
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	f.lookAtInstallation(ctx, c)
	f.lookAtReplicas(ctx, c)
	return f
}

// reach asks the API server for its version and its clock.
func reach(ctx context.Context, c *laptop.Cluster) (Facts, bool) {
	f := Facts{Context: c.Context, Namespace: c.Namespace}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	version, err := discovery.ToServerVersionInterfaceWithContext(c.Core.Discovery()).ServerVersionWithContext(ctx)
	if err != nil {
		f.Unreachable = err.Error()
		return f, false
	}
	f.Server = version.GitVersion
	f.Minor = minorOf(version.Major, version.Minor)
	if system, err := c.Core.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{}); err == nil {
		f.ID = string(system.UID)
	}
	asked := time.Now() // the first request may have waited for an interactive login
	if date, err := dateOf(ctx, c.Config); err == nil {
		// The header has whole seconds only. Assume that it was written halfway through the request.
		f.Ahead, f.HasClock = date.Sub(asked.Add(time.Since(asked)/2)), true // how far the server's clock is ahead
	}
	return f, true
}

func dateOf(ctx context.Context, config *rest.Config) (time.Time, error) {
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return time.Time{}, err
	}
	base, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return time.Time{}, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, base.JoinPath("version").String(), nil)
	if err != nil {
		return time.Time{}, err
	}
	answer, err := client.Do(request)
	if err != nil {
		return time.Time{}, err
	}
	_ = answer.Body.Close()
	return http.ParseTime(answer.Header.Get("Date"))
}

func (f *Facts) lookAtCRDs(ctx context.Context, c *laptop.Cluster) {
	f.Definitions = installed.Served(ctx, c, mcsv1beta1.GroupName, mcsVersion, "serviceexports", "serviceimports")
	f.Own = installed.Served(ctx, c, v1alpha1.Group, v1alpha1.Version, ownKinds()...)
}

func ownKinds() []string {
	var plurals []string
	for _, r := range objectsync.Resources() {
		if r.Group == v1alpha1.Group {
			plurals = append(plurals, r.Resource)
		}
	}
	return plurals
}

func (f *Facts) lookAtNodes(ctx context.Context, c *laptop.Cluster) {
	nodes, err := c.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return
	}
	for _, n := range nodes.Items {
		f.cloudRegion = cmp.Or(f.cloudRegion, n.Labels[corev1.LabelTopologyRegion])
		for _, text := range n.Spec.PodCIDRs {
			if p, err := netip.ParsePrefix(text); err == nil {
				f.Networks = append(f.Networks, p)
			}
		}
		for _, a := range n.Status.Addresses {
			if ip, err := netip.ParseAddr(a.Address); err == nil && !slices.Contains(f.Nodes, ip) {
				f.Nodes = append(f.Nodes, ip)
			}
		}
	}
}

// dropUnusedNetworks forgets the pod CIDRs of the nodes if the network plugin assigns other addresses, as those of
// Calico and Cilium can. An overlap of such CIDRs with another cluster is harmless.
func (f *Facts) dropUnusedNetworks() {
	for _, p := range f.Pods {
		within := func(n netip.Prefix) bool { return n.Contains(p.Address) }
		if p.Address.IsValid() && !slices.ContainsFunc(f.Networks, within) && !slices.Contains(f.Nodes, p.Address) {
			f.Networks = nil
		}
	}
}

func (f *Facts) lookAtInstallation(ctx context.Context, c *laptop.Cluster) {
	if ns, err := c.Core.CoreV1().Namespaces().Get(ctx, c.Namespace, metav1.GetOptions{}); err == nil {
		f.HasNamespace, f.Ending = true, ns.DeletionTimestamp != nil
	} else if !apierrors.IsNotFound(err) {
		f.HasNamespace = true // not readable, but its objects may be
	}
	if set, err := c.Core.AppsV1().StatefulSets(c.Namespace).Get(ctx, "federator", metav1.GetOptions{}); f.exists(err) {
		f.readStatefulSet(set)
	}
	if config, err := c.Core.CoreV1().ConfigMaps(c.Namespace).Get(ctx, "federator", metav1.GetOptions{}); f.exists(err) {
		f.Region, f.Cluster, f.Expose = config.Data["region"], config.Data["cluster"], config.Data["expose"]
		f.Network = config.Data["network"]
		f.NodeDaemon = config.Data["nodeDaemon"] == "true"
	}
	if f.Network != "" {
		f.lookAtGateway(ctx, c)
	}
	if _, err := c.Core.PolicyV1().PodDisruptionBudgets(c.Namespace).Get(ctx, "federator", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		f.Disruptions = true // an unreadable budget is assumed to exist
	}
	if peers, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, "federator-peers", metav1.GetOptions{}); err == nil {
		f.Monitored = peers.Labels["federator.dev/metrics"] != ""
	}
	b := f.balancers()
	if b.expose == pod.ByLoadBalancer {
		b.lookAtOwn(ctx, c)
	}
	b.lookAtShared(ctx, c)
	f.Balancers = b.addresses
	f.BalancerLacks = b.lacks
	f.NoBalancer = b.missing
	f.withoutSharedPort = b.withoutSharedPort
}

// exists reports whether a Get found its object. NotFound and Forbidden count as absent. Any other error marks the API server as
// unreachable, so that the caller does not assume that the object is absent.
func (f *Facts) exists(err error) bool {
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) && f.Unreachable == "" {
		f.Unreachable = err.Error()
	}
	return err == nil
}

func (f *Facts) readStatefulSet(set *appsv1.StatefulSet) {
	f.Installed = true
	f.Ready = int(set.Status.ReadyReplicas)
	f.helm, f.helmRelease = set.Labels[managedBy] == "Helm", set.Annotations["meta.helm.sh/release-name"]
	f.Replicas = 1 // the default of Kubernetes
	if set.Spec.Replicas != nil {
		f.Replicas = int(*set.Spec.Replicas)
	}
	if set.Status.ObservedGeneration >= set.Generation { // otherwise the status describes an older spec
		f.Revision, f.Current = set.Status.UpdateRevision, int(set.Status.UpdatedReplicas)
	}
	for _, container := range set.Spec.Template.Spec.Containers {
		f.Image = container.Image
		f.passesNetwork = f.passesNetwork || slices.Contains(container.Args, "--network")
	}
	f.sidecarSettings = components.SidecarsOf(set, nil)
	f.ingress.Enabled = components.IngressEnabledIn(set)
	f.templateNetwork = set.Spec.Template.Annotations[networkAnnotation]
	f.Ephemeral = len(set.Spec.VolumeClaimTemplates) == 0
	for _, claim := range set.Spec.VolumeClaimTemplates {
		if class := claim.Spec.StorageClassName; class != nil {
			f.StorageClass = *class
		}
	}
}

// elsewhere returns the namespace of another installation, from the cluster's one ClusterRoleBinding, or "".
func elsewhere(ctx context.Context, c *laptop.Cluster) string {
	binding, err := c.Core.RbacV1().ClusterRoleBindings().Get(ctx, "federator", metav1.GetOptions{})
	if err != nil {
		return ""
	}
	for _, s := range binding.Subjects {
		if s.Namespace != c.Namespace {
			return s.Namespace
		}
	}
	return ""
}

// lookAtReplicas reads how the first pod is to create or join a federation, then the pods, and then a replica's status.
func (f *Facts) lookAtReplicas(ctx context.Context, c *laptop.Cluster) {
	if init, err := c.Core.CoreV1().ConfigMaps(c.Namespace).Get(ctx, pod.InitName, metav1.GetOptions{}); f.exists(err) {
		f.Founding, f.Recipient = init.Data[pod.TrustDomainKey], init.Data[pod.RecipientKey] // Recipient is the public recovery key
		f.Founded = init.Annotations[pod.FoundedAnnotation] != ""                            // the trust domain has been created
		// An invalid time is ignored here, because the first pod reports it.
		if expired, _ := kubenames.FoundingExpired(init.Data, f.now(time.Now())); expired && !f.Founded {
			f.Founding, f.Recipient = "", ""
			f.foundingExpired = true
		}
	}
	if _, err := c.Core.CoreV1().ConfigMaps(c.Namespace).Get(ctx, pod.WaitingName(firstPod), metav1.GetOptions{}); f.exists(err) {
		f.Waits = true // a pod creates this ConfigMap to ask for a join token
	}
	if s, err := c.Core.CoreV1().Secrets(c.Namespace).Get(ctx, pod.JoinSecret(firstPod), metav1.GetOptions{}); f.exists(err) {
		expires, _ := time.Parse(time.RFC3339, s.Annotations[pod.ExpiresAnnotation]) // zero if the annotation is missing
		f.Secret = &JoinSecret{UID: string(s.UID), TrustDomain: s.Annotations[trustDomainAnnotation], Expose: s.Annotations[exposeAnnotation], Expires: expires}
	}
	f.lookAtLease(ctx, c)
	f.gateway.lookAtPods(ctx, c)
	f.ingress.LookAtController(ctx, c)
	pods, err := c.Pods(ctx)
	if err != nil {
		f.NoAnswer = err.Error() // why no replica responds
		return
	}
	for i := range pods {
		f.Pods = append(f.Pods, podOf(ctx, c, &pods[i]))
	}
	f.askReplica(ctx, c)
}

// lookAtLease finds out whether a member of a federation has ever run here. A member creates the Lease, which outlives it.
func (f *Facts) lookAtLease(ctx context.Context, c *laptop.Cluster) {
	_, err := c.Core.CoordinationV1().Leases(c.Namespace).Get(ctx, imports.LeaseName, metav1.GetOptions{})
	f.Ran = f.exists(err) || !apierrors.IsNotFound(err) // an unreadable Lease may exist; exists also records an outage
}

func (f *Facts) askReplica(ctx context.Context, c *laptop.Cluster) {
	agent, err := c.Agent(ctx)
	if err != nil {
		f.NoAnswer = err.Error()
		return
	}
	defer agent.Close()
	client := pb.NewOperatorClient(agent)
	var members *pb.MembersResponse
	if f.Agent, err = client.Status(ctx, &pb.StatusRequest{}); err == nil {
		members, err = client.Members(ctx, &pb.MembersRequest{})
	}
	if err != nil {
		f.Agent, f.NoAnswer = nil, err.Error()
	}
	f.members = members.GetMembers()
}

// podOf describes a pod. If it is not ready, podOf also reads its log and checks whether it is waiting for a token.
func podOf(ctx context.Context, c *laptop.Cluster, p *corev1.Pod) Pod {
	out := Pod{
		Name:            p.Name,
		UID:             string(p.UID),
		Ready:           laptop.Ready(p),
		Running:         p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil,
		Revision:        p.Labels[appsv1.ControllerRevisionHashLabelKey],
		Trouble:         installed.PodProblem(installed.TargetOf(c), p),
		hasOwnBalancers: p.Annotations[exposeAnnotation] == string(pod.ByLoadBalancer),
		sharesBalancer:  p.Annotations[exposeAnnotation] == string(pod.BySharedLoadBalancer),
		network:         p.Annotations[networkAnnotation],
	}
	out.Address, _ = netip.ParseAddr(p.Status.PodIP) // a new pod has no address yet
	if out.Ready || !out.Running {
		return out
	}
	options := &corev1.PodLogOptions{TailLines: new(int64(50)), LimitBytes: new(int64(256 << 10))}
	log, err := c.Core.CoreV1().Pods(c.Namespace).GetLogs(p.Name, options).DoRaw(ctx)
	if err == nil {
		out.readLog(log, time.Since(p.CreationTimestamp.Time))
	}
	waiting, err := c.Core.CoreV1().ConfigMaps(c.Namespace).Get(ctx, pod.WaitingName(p.Name), metav1.GetOptions{})
	out.Waits = err == nil && slices.ContainsFunc(waiting.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == p.UID })
	return out
}

// minorOf parses the minor version of an API server, which some providers write as "34+".
func minorOf(major, minor string) int {
	n, err := strconv.Atoi(strings.TrimRight(minor, "+"))
	if err != nil || major != "1" {
		return 1000 // an unknown version passes every check for a minimum
	}
	return n
}

// Installed collects only the facts about an existing installation.
func Installed(ctx context.Context, c *laptop.Cluster) Facts {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	f := Facts{Context: c.Context, Namespace: c.Namespace}
	f.lookAtInstallation(ctx, c)
	return f
}
