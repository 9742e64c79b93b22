package sidecarcheck

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/pager"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/othermesh"
	"github.com/federator/federator/mesh/inject"
)

// injectionFacts are what check knows about transparent sidecars.
type injectionFacts struct {
	settings inject.Installation
	// namespaces ask for sidecars.
	namespaces []corev1.Namespace
	// injected are the active pods with a sidecar, and missing those that should have one.
	injected, missing []workloadPod
	// inOtherMesh are the active pods that have or should have a sidecar, and whose connections another mesh captures.
	inOtherMesh []workloadPod
	// mislabelled are the namespaces and pods whose label has an unknown value.
	mislabelled []string
	// refused are the Deployments whose new pods are refused because of their sidecar.
	refused []refusal
	// services select an injected pod.
	services []corev1.Service
	// webhook and daemons are nil if they are missing or unreadable.
	webhook              *admissionv1.MutatingWebhookConfiguration
	daemons              *appsv1.DaemonSet
	noWebhook, noDaemons bool
	// unreachable is the API server's reason why it could not call the webhook.
	unreachable string
	// replicasIP is the cluster IP by which sidecars reach the replicas, or "" if it is unknown.
	replicasIP string
	// earlierIPs also lead to the replicas.
	earlierIPs []string
	connected  feature.Sidecars
	// gaps are what the capture rules lack on some nodes.
	gaps []nodeGaps
	// socketBalancer names a network plugin that replaces a Service's address when a program connects, and
	// socketBalancerFix says how to end that.
	socketBalancer, socketBalancerFix string
	// unseen says what could not be read.
	unseen error
}

// refusal is the reason why a Deployment cannot create pods.
type refusal struct{ namespace, deployment, message string }

// workloadPod is a pod with the workload that replaces it.
type workloadPod struct {
	namespace, name string
	// workload is KIND/NAME as kubectl accepts it, or "" if kubectl rollout restart does not apply.
	workload string
	labels   labels.Set
	release  string
	// replicasIP and cluster are those with which it was injected.
	replicasIP, cluster string
	// stuck is true if its sidecar has not been ready for longer than a start takes.
	stuck bool
	// ready is true if its sidecar is ready, which it becomes once a replica has configured it.
	ready bool
	node  string
	// otherMesh names the mesh that captures its connections, if it is listed for that.
	otherMesh string
}

// LookAtInjection reads what decides whether pods get a transparent sidecar. now is the API server's time.
func LookAtInjection(ctx context.Context, c *laptop.Cluster, settings inject.Installation, now time.Time) installed.Snapshot {
	in := &injectionFacts{settings: settings}
	var err error
	in.namespaces, err = labelledNamespaces(ctx, c)
	if !settings.Enabled {
		// A user who may not list pods has most likely never enabled sidecars.
		_ = installed.EachPod(ctx, c, metav1.ListOptions{LabelSelector: inject.InjectedLabel}, func(p *corev1.Pod) {
			if inject.Has(p) && installed.IsActive(p) {
				in.injected = append(in.injected, workloadPodOf(p, now))
			}
		})
		return in
	}
	in.unseen = errors.Join(err, in.lookAtPods(ctx, c, now), in.lookAtServices(ctx, c),
		in.lookAtNamespaceLabels(ctx, c), in.lookAtDeployments(ctx, c))
	webhook, err := c.Core.AdmissionregistrationV1().MutatingWebhookConfigurations().Get(ctx, inject.ConfigurationName, metav1.GetOptions{})
	if in.found(err, &in.noWebhook) {
		in.webhook = webhook
	}
	service, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, inject.ServiceName, metav1.GetOptions{})
	if in.found(err, new(bool)) {
		in.replicasIP = service.Spec.ClusterIP
	}
	if settings.UsesCNI() {
		daemons, err := installed.CNIDaemons(ctx, c.Core)
		if in.found(err, &in.noDaemons) {
			in.daemons = daemons
		}
	}
	in.lookAtNetworkPlugin(ctx, c)
	in.lookAtConnections(ctx, c)
	in.lookAtGaps(ctx, c)
	if in.webhook != nil {
		in.callWebhook(ctx, c)
	}
	return in
}

// found reports whether a Get succeeded, and otherwise notes whether the object is missing or unreadable.
func (in *injectionFacts) found(err error, missing *bool) bool {
	*missing = apierrors.IsNotFound(err)
	if !*missing {
		in.unseen = errors.Join(in.unseen, err)
	}
	return err == nil
}

func (in *injectionFacts) lookAtPods(ctx context.Context, c *laptop.Cluster, now time.Time) error {
	labelled := map[string]*corev1.Namespace{}
	for i, namespace := range in.namespaces {
		labelled[namespace.Name] = &in.namespaces[i]
	}
	visit := func(p *corev1.Pod) {
		if !installed.IsActive(p) || p.Namespace == c.Namespace || p.Namespace == metav1.NamespaceSystem {
			return
		}
		wanted := labelled[p.Namespace] != nil || p.Labels[inject.InjectLabel] == inject.Enabled
		mesh := othermesh.Capturing(labelled[p.Namespace], p)
		if mesh != "" && (inject.Has(p) || wanted && p.Labels[inject.InjectLabel] != inject.Disabled) {
			pod := workloadPodOf(p, now)
			pod.otherMesh = mesh
			in.inOtherMesh = append(in.inOtherMesh, pod)
		}
		switch {
		case inject.Has(p):
			in.injected = append(in.injected, workloadPodOf(p, now))
		case wanted && mesh == "" && inject.Skipped(p) == "":
			in.missing = append(in.missing, workloadPodOf(p, now))
		case hasUnknownLabel(p):
			in.mislabelled = append(in.mislabelled, "pod "+p.Namespace+"/"+p.Name)
		}
	}
	return errors.Join(
		installed.EachPod(ctx, c, metav1.ListOptions{LabelSelector: inject.InjectedLabel}, visit),
		installed.EachPod(ctx, c, metav1.ListOptions{LabelSelector: "!" + inject.InjectedLabel}, visit))
}

func hasUnknownLabel(o metav1.Object) bool {
	value, found := o.GetLabels()[inject.InjectLabel]
	return found && value != inject.Enabled && value != inject.Disabled
}

func (in *injectionFacts) lookAtNamespaceLabels(ctx context.Context, c *laptop.Cluster) error {
	list, err := c.Core.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: inject.InjectLabel})
	if err != nil {
		return err
	}
	for _, namespace := range list.Items {
		if hasUnknownLabel(&namespace) {
			in.mislabelled = append(in.mislabelled, "namespace "+namespace.Name)
		}
	}
	return nil
}

// lookAtDeployments finds the refusals that name a webhook or an injected container. Other kinds of workloads report
// theirs only in Events, which outlast the cause.
func (in *injectionFacts) lookAtDeployments(ctx context.Context, c *laptop.Cluster) error {
	return pager.New(pagesOf(c.Core.AppsV1().Deployments("").List)).EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error {
		d := o.(*appsv1.Deployment)
		for _, condition := range d.Status.Conditions {
			ours := slices.ContainsFunc([]string{"inject.federator.dev", inject.AgentContainer, inject.ProxyContainer}, func(name string) bool {
				return strings.Contains(condition.Message, name)
			})
			if ours && condition.Type == appsv1.DeploymentReplicaFailure && condition.Status == corev1.ConditionTrue {
				in.refused = append(in.refused, refusal{d.Namespace, d.Name, condition.Message})
			}
		}
		return nil
	})
}

func workloadPodOf(p *corev1.Pod, now time.Time) workloadPod {
	out := workloadPod{namespace: p.Namespace, name: p.Name, labels: p.Labels, release: p.Annotations[inject.ReleaseAnnotation]}
	settings := inject.SettingsOf(p)
	out.replicasIP, _, _ = net.SplitHostPort(settings.XDS) // it is empty without a sidecar
	out.cluster = settings.Cluster
	ready := slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool {
		return s.Name == inject.ProxyContainer && s.Ready
	})
	out.ready = ready
	out.node = p.Spec.NodeName
	// A pod that waits for its sidecar may have no start time, because the kubelet waits for a hook.
	out.stuck = !ready && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Status == corev1.ConditionTrue && now.Sub(c.LastTransitionTime.Time) > 2*sidecarStartup
	})
	owner := metav1.GetControllerOf(p)
	if owner == nil {
		return out
	}
	deployment, hashed := strings.CutSuffix(owner.Name, "-"+p.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
	switch {
	case owner.Kind == "ReplicaSet" && hashed:
		out.workload = "deployment/" + deployment
	case owner.Kind == "StatefulSet" || owner.Kind == "DaemonSet":
		out.workload = strings.ToLower(owner.Kind) + "/" + owner.Name
	}
	return out
}

func (in *injectionFacts) lookAtServices(ctx context.Context, c *laptop.Cluster) error {
	if len(in.injected) == 0 {
		return nil
	}
	pods := byNamespace(in.injected)
	return pager.New(pagesOf(c.Core.CoreV1().Services("").List)).EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error {
		s := o.(*corev1.Service)
		if s.Namespace == c.Namespace && s.Labels[inject.EarlierAddressLabel] != "" {
			in.earlierIPs = append(in.earlierIPs, s.Spec.ClusterIP)
		}
		selector := labels.ValidatedSetSelector(s.Spec.Selector)
		if !selector.Empty() && slices.ContainsFunc(pods[s.Namespace], func(p workloadPod) bool { return selector.Matches(p.labels) }) {
			in.services = append(in.services, *s)
		}
		return nil
	})
}

func byNamespace(pods []workloadPod) map[string][]workloadPod {
	out := map[string][]workloadPod{}
	for _, p := range pods {
		out[p.namespace] = append(out[p.namespace], p)
	}
	return out
}

// lookAtNetworkPlugin reads the settings of Cilium and Calico where they usually are. Unreadable ones count as absent.
func (in *injectionFacts) lookAtNetworkPlugin(ctx context.Context, c *laptop.Cluster) {
	for _, namespace := range []string{metav1.NamespaceSystem, "cilium", "cilium-system"} {
		config, err := c.Core.CoreV1().ConfigMaps(namespace).Get(ctx, "cilium-config", metav1.GetOptions{})
		if err != nil {
			continue
		}
		replacement := config.Data["kube-proxy-replacement"]
		balances := replacement == "true" || replacement == "strict" || config.Data["bpf-lb-sock"] == "true"
		if balances && config.Data["bpf-lb-sock-hostns-only"] != "true" {
			in.socketBalancer = "Cilium's socket load balancer"
			in.socketBalancerFix = "set socketLB.hostNamespaceOnly=true in Cilium's Helm values, and restart its agents"
		}
	}
	felixes := schema.GroupVersionResource{Group: "crd.projectcalico.org", Version: "v1", Resource: "felixconfigurations"}
	if felix, err := c.Dynamic.Resource(felixes).Get(ctx, "default", metav1.GetOptions{}); err == nil {
		spec, _, _ := unstructured.NestedMap(felix.Object, "spec")
		if spec["bpfEnabled"] == true && spec["bpfConnectTimeLoadBalancing"] != "Disabled" && spec["bpfConnectTimeLoadBalancingEnabled"] != false {
			in.socketBalancer = "Calico's connect-time load balancer"
			in.socketBalancerFix = "set bpfConnectTimeLoadBalancing: Disabled and bpfHostNetworkedNATWithoutCTLB: Enabled " +
				"in the FelixConfiguration default"
		}
	}
}
