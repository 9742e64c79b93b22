package install

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

var (
	codeNodes = problem.Installation.Declare("nodes", problem.Error|problem.Warning, "Too few nodes have room for the pods",
		problem.See("#scheduling-checks"))
	codeStorage              = problem.Installation.Declare("storage", problem.Error, "Replicas would get no volumes")
	codeQuota                = problem.Installation.Declare("quota", problem.Error, "Quota would reject the pods")
	codeNoPrometheusOperator = problem.Installation.Declare("no-prometheus-operator", problem.Error, "Prometheus Operator is missing")
)

const (
	// maxNodesExamined limits the nodes whose pods are listed. Further nodes are assumed to be empty.
	maxNodesExamined = 50

	skipCheckHint = "; to install anyway, pass --skip-scheduling-check"
)

// installTarget holds the resources that the manifests require of a cluster.
type installTarget struct {
	set      appsv1.StatefulSet
	replicas int
	expose   string
	network  string
	// monitor is the API version of the manifests' ServiceMonitor, or "" if they have none.
	monitor string
	// gateways is the number of pods of the Deployment gateway, or 0. gatewayBalancer is true if they have a Service.
	gateways        int
	gateway         appsv1.Deployment
	gatewayBalancer bool
}

func targetOf(manifests []byte) (*installTarget, error) {
	objects, err := Objects(manifests)
	t := &installTarget{}
	for _, o := range objects {
		switch o.GetKind() + " " + o.GetName() {
		case "StatefulSet federator":
			err = errors.Join(err, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &t.set))
		case "Deployment " + gatewayName:
			err = errors.Join(err, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &t.gateway))
		case "Service " + gatewayName:
			t.gatewayBalancer = true
		case "ServiceMonitor federator":
			t.monitor = o.GetAPIVersion()
		case "ConfigMap federator":
			t.expose, _, _ = unstructured.NestedString(o.Object, "data", "expose")
			t.network, _, _ = unstructured.NestedString(o.Object, "data", "network")
		}
	}
	if err != nil || t.set.Spec.Replicas == nil {
		return nil, errors.Join(errors.New("the manifests have no StatefulSet federator"), err)
	}
	t.replicas = int(*t.set.Spec.Replicas)
	if n := t.gateway.Spec.Replicas; n != nil {
		t.gateways = int(*n)
	}
	return t, nil
}

// Unschedulable says why the pods of the manifests would never start in a cluster: its nodes, its storage or a quota. It
// skips the checks for which the user lacks permissions.
func Unschedulable(ctx context.Context, c *laptop.Cluster, f *Facts, manifests []byte) ([]*pb.Problem, error) {
	t, err := targetOf(manifests)
	if err != nil {
		return nil, err
	}
	l := &problemList{subject: "context " + f.Context}
	t.examineMonitor(c, l)
	f.examineKeptVolumes(l, t.set.Spec.VolumeClaimTemplates)
	allPodsRun := f.Expose == t.expose && f.Ready >= t.replicas && !t.addsGateway(f)
	if t.replicas == 0 || allPodsRun {
		return l.problems, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	if set, err := c.Core.AppsV1().StatefulSets(c.Namespace).Get(ctx, "federator", metav1.GetOptions{}); err == nil {
		existing, spec := &set.Spec.Template.Spec, &t.set.Spec.Template.Spec // install keeps what the user has added
		spec.Tolerations, spec.NodeSelector = existing.Tolerations, existing.NodeSelector
	}
	nodes, err := c.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err == nil && len(nodes.Items) == 0 {
		l.note(warning, codeNodes, "a node for the replicas", "the cluster has no nodes", "add one, unless the cluster creates nodes on demand")
		return l.problems, nil
	}
	if err == nil {
		t.examineNodes(ctx, c, l, nodes.Items)
		t.examineGatewayNodes(ctx, c, l, nodes.Items)
		if pod.Exposure(t.expose).UsesLoadBalancer() && !mayHaveBalancers(ctx, c, nodes.Items) {
			l.note(warning, codeBalancerPending, "a controller for Services of type LoadBalancer",
				"no sign of one: no node belongs to a cloud provider, and no such Service has an address",
				"no action is needed if one is installed; otherwise the replicas never start: install one, such as MetalLB, or use --expose hostport or pod")
		}
	}
	t.examineStorage(ctx, c, l)
	t.examineQuotas(ctx, c, l, f)
	return l.problems, nil
}

// examineMonitor reports a ServiceMonitor that cannot be applied, which would stop the installation before its StatefulSet.
func (t *installTarget) examineMonitor(c *laptop.Cluster, l *problemList) {
	if t.monitor == "" {
		return
	}
	if _, err := c.Core.Discovery().ServerResourcesForGroupVersion(t.monitor); apierrors.IsNotFound(err) {
		l.note(severe, codeNoPrometheusOperator, "the API "+t.monitor+", for the ServiceMonitor", "the cluster does not serve it",
			"install the Prometheus operator first, or pass --service-monitor=false")
	}
}

func (t *installTarget) examineNodes(ctx context.Context, c *laptop.Cluster, l *problemList, nodes []corev1.Node) {
	spec := &t.set.Spec.Template.Spec
	room, examined := 0, 0
	var reasons []string
	for i := 0; i < len(nodes) && room < t.replicas; i++ {
		fit, reason := 0, whyUnschedulableOn(&nodes[i], spec)
		if reason == "" {
			var others []corev1.Pod
			examined++
			if examined <= maxNodesExamined {
				others = podsOn(ctx, c, nodes[i].Name)
			}
			fit, reason = roomOn(&nodes[i], others, spec, t.replicas)
		}
		room += fit
		reasons = append(reasons, nodes[i].Name+" "+reason)
	}
	if room >= t.replicas {
		return
	}
	severity, action := severe, "add nodes or make room on them"
	if t.expose == string(pod.ByHostPort) {
		action += ", or use --expose pod or --expose loadbalancer, with which replicas can share a node"
	}
	if room > 0 {
		action += fmt.Sprintf(", or pass --replicas %d", room)
	}
	if autoscales(ctx, c, nodes) {
		severity, action = warning, "no action is needed if the cluster's autoscaler adds nodes; otherwise "+action
	} else {
		action += skipCheckHint
	}
	l.note(severity, codeNodes, fmt.Sprintf("nodes with room for %d replicas", t.replicas), fmt.Sprintf("room for %d: %s", room, brief.List(reasons, 5)), action)
}

// whyUnschedulableOn returns why the pod cannot be scheduled on a node, regardless of free resources, or "".
func whyUnschedulableOn(n *corev1.Node, spec *corev1.PodSpec) string {
	if n.Spec.Unschedulable {
		return "is cordoned"
	}
	if selector := labels.SelectorFromSet(spec.NodeSelector); !selector.Matches(labels.Set(n.Labels)) {
		return "lacks the labels " + selector.String()
	}
	for _, taint := range n.Spec.Taints {
		tolerated := slices.ContainsFunc(spec.Tolerations, func(t corev1.Toleration) bool {
			applies := (t.Effect == "" || t.Effect == taint.Effect) && (t.Key == "" || t.Key == taint.Key)
			return applies && (t.Operator == corev1.TolerationOpExists || t.Value == taint.Value)
		})
		if !tolerated && taint.Effect != corev1.TaintEffectPreferNoSchedule {
			return "has the taint " + taint.ToString()
		}
	}
	return ""
}

// podsOn returns the pods that will keep using a node's resources. It leaves out federator's own pods, pods that are ending,
// and pods that federator's would preempt. After an error, it returns the pods that were read so far.
func podsOn(ctx context.Context, c *laptop.Cluster, node string) (pods []corev1.Pod) {
	_ = installed.EachPod(ctx, c, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node}, func(p *corev1.Pod) {
		own := p.Namespace == c.Namespace && laptop.Ordinal(p.Name) >= 0
		ending := p.DeletionTimestamp != nil || p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		preemptible := p.Spec.Priority != nil && *p.Spec.Priority < 0
		if p.Spec.NodeName == node && !own && !ending && !preemptible {
			pods = append(pods, *p)
		}
	})
	return pods
}

// roomOn returns how many of the wanted pods fit on a node beside the others, and why no more do.
func roomOn(n *corev1.Node, others []corev1.Pod, spec *corev1.PodSpec, wanted int) (fit int, reason string) {
	fit = wanted
	for _, port := range hostPorts(spec) {
		fit, reason = 1, "can run one replica, because of its host ports"
		for _, other := range others {
			if slices.Contains(hostPorts(&other.Spec), port) {
				return 0, fmt.Sprintf("has given host port %s to pod %s/%s", port, other.Namespace, other.Name)
			}
		}
	}
	perPod := requestsOf(spec)
	for _, name := range slices.Sorted(maps.Keys(perPod)) {
		allocatable, known := n.Status.Allocatable[name]
		free := allocatable.MilliValue()
		for _, other := range others {
			free -= requestsOf(&other.Spec)[name]
		}
		if count := int(max(0, free) / perPod[name]); known && count < fit {
			fit, reason = count, fmt.Sprintf("has free %s for %d", name, count)
		}
	}
	return fit, reason
}

func hostPorts(spec *corev1.PodSpec) (ports []string) {
	for _, c := range spec.Containers {
		for _, p := range c.Ports {
			if spec.HostNetwork {
				p.HostPort = p.ContainerPort
			}
			if p.HostPort != 0 {
				ports = append(ports, fmt.Sprintf("%d/%s", p.HostPort, p.Protocol))
			}
		}
	}
	return ports
}

// requestsOf adds up the requests of a pod's containers, in thousandths. It counts sidecars, but no other init containers.
func requestsOf(spec *corev1.PodSpec) map[corev1.ResourceName]int64 {
	sum := map[corev1.ResourceName]int64{corev1.ResourcePods: oneObject}
	for i, c := range slices.Concat(spec.Containers, spec.InitContainers) {
		for name, amount := range c.Resources.Requests {
			if keepsRunning := i < len(spec.Containers) || c.RestartPolicy != nil; keepsRunning && !amount.IsZero() {
				sum[name] += amount.MilliValue()
			}
		}
	}
	return sum
}

// autoscales reports whether the Cluster Autoscaler or Karpenter adds nodes for pending pods.
func autoscales(ctx context.Context, c *laptop.Cluster, nodes []corev1.Node) bool {
	_, err := c.Core.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "cluster-autoscaler-status", metav1.GetOptions{})
	return err == nil || slices.ContainsFunc(nodes, func(n corev1.Node) bool { return n.Labels["karpenter.sh/nodepool"] != "" })
}

// mayHaveBalancers is false if nothing shows that Services of type LoadBalancer get an address.
func mayHaveBalancers(ctx context.Context, c *laptop.Cluster, nodes []corev1.Node) bool {
	for _, n := range nodes {
		if n.Spec.ProviderID != "" && !strings.HasPrefix(n.Spec.ProviderID, "kind:") {
			return true // the node belongs to a cloud provider
		}
	}
	list, err := c.Core.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{Limit: installed.PageSize})
	hasAddress := func(s corev1.Service) bool { return len(s.Status.LoadBalancer.Ingress) > 0 }
	return err != nil || list.Continue != "" || slices.ContainsFunc(list.Items, hasAddress)
}
