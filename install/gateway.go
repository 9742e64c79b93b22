package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

var codeGatewayPod = problem.Installation.Declare("gateway-pod", problem.Error|problem.Warning, "East-west gateway pods are not ready")

const (
	// gatewayName is the name of every object of the gateways.
	gatewayName     = "federator-gateway"
	gatewaySelector = "app.kubernetes.io/name=" + gatewayName
	envoyContainer  = "envoy"
)

// gatewayFacts describe a cluster's east-west gateways, which install and join wait for, and which check examines.
type gatewayFacts struct {
	installed bool
	installed.Rollout
	hostPort bool // the gateways listen on ports of their nodes, and need no load balancer
	// hasBalancer is true if the Service exists. balancerLacks is "" once it has an address.
	hasBalancer   bool
	balancerLacks string
	// pods counts the running pods, including those that drain.
	pods int
	// unready are the pods that are neither ready nor terminating.
	unready []Pod
}

func (f *Facts) lookAtGateway(ctx context.Context, c *laptop.Cluster) {
	d, err := c.Core.AppsV1().Deployments(c.Namespace).Get(ctx, gatewayName, metav1.GetOptions{})
	f.NoGateway = apierrors.IsNotFound(err) && f.networkApplied() // omitted on purpose, and not by an interrupted install
	if f.exists(err) {                                            // also records an unreachable API server in f
		f.GatewayReplicas, f.GatewayImage = f.gateway.readDeployment(d)
		f.gateway.lookAtBalancer(ctx, c)
	}
}

func (g *gatewayFacts) lookAtBalancer(ctx context.Context, c *laptop.Cluster) {
	s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, gatewayName, metav1.GetOptions{})
	g.hasBalancer = !apierrors.IsNotFound(err) // if it is not readable, assume that it is in order
	if err != nil {
		return
	}
	if hosts, lacks := pod.Outside(s, corev1.ProtocolTCP); len(hosts) == 0 {
		g.balancerLacks = lacks
	}
}

func (g *gatewayFacts) readDeployment(d *appsv1.Deployment) (replicas int, image string) {
	g.installed = true
	g.Rollout = installed.RolloutOf(d)
	g.hostPort = len(hostPorts(&d.Spec.Template.Spec)) > 0
	for _, container := range d.Spec.Template.Spec.Containers {
		if container.Name == envoyContainer {
			image = container.Image
		}
	}
	return g.Replicas, image
}

// lookAtPods finds out why gateways are not ready.
func (g *gatewayFacts) lookAtPods(ctx context.Context, c *laptop.Cluster) {
	if !g.installed {
		return
	}
	list, err := c.Core.CoreV1().Pods(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: gatewaySelector})
	if err != nil {
		return
	}
	for i := range list.Items {
		p := &list.Items[i]
		if p.Status.Phase == corev1.PodRunning {
			g.pods++
		}
		if laptop.Ready(p) || !installed.IsActive(p) {
			continue // an inactive pod, such as an evicted one, is replaced by the Deployment
		}
		unready := Pod{Name: p.Name, Trouble: gatewayProblem(installed.TargetOf(c), p)}
		if inits := p.Status.InitContainerStatuses; len(inits) > 0 && inits[0].State.Running != nil { // it fetches the certificate
			options := &corev1.PodLogOptions{Container: inits[0].Name, TailLines: new(int64(10)), LimitBytes: new(int64(64 << 10))}
			log, _ := c.Core.CoreV1().Pods(c.Namespace).GetLogs(p.Name, options).DoRaw(ctx) // the log is optional
			unready.Says = lastStatus(log)                                                  // its last message about what it waits for
		}
		g.unready = append(g.unready, unready)
	}
}

func gatewayProblem(at installed.Target, p *corev1.Pod) string {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		switch w := c.State.Waiting; {
		case w == nil || w.Reason == "PodInitializing" || w.Reason == "ContainerCreating":
		case w.Reason == "CreateContainerConfigError" && strings.Contains(w.Message, gatewayName+"-trust"):
			return "it waits for the replicas to join and to publish their root pins"
		default:
			text := installed.Waiting(w, c.LastTerminationState.Terminated, at.KubectlInNamespace("logs "+p.Name+" -c "+c.Name+" --previous"))
			if c.Name == envoyContainer {
				text = strings.Replace(text, "with --image", "with --gateway-image", 1)
			}
			return "container " + c.Name + ": " + text
		}
	}
	switch inits := p.Status.InitContainerStatuses; {
	case len(inits) > 0 && inits[0].State.Running != nil:
		return "it waits for its certificate"
	case p.Status.Phase == corev1.PodRunning:
		return "Envoy waits for its configuration from the replicas"
	case len(inits) > 0:
		return "it is starting"
	}
	return installed.PodProblem(at, p)
}

// awaited returns what the gateways are waiting for, or "" if they are ready or not installed.
func (g *gatewayFacts) awaited(replicas int) string {
	switch {
	case !g.installed || replicas == 0:
		return ""
	case g.Available < replicas || !g.Finished:
		cause := g.Refusal // why the Deployment cannot create pods, or ""
		if len(g.unready) > 0 {
			cause = "pod " + g.unready[0].Name + ": " + g.unready[0].waitingFor()
		}
		if g.Available >= replicas {
			return "the gateways to be replaced" + parenthesized(cause)
		}
		return fmt.Sprintf("all %d gateways to be ready: %d are", replicas, g.Available) + parenthesized(cause)
	case g.balancerLacks != "" && !g.hostPort:
		return "the load balancer of Service " + gatewayName + " to " + g.balancerLacks
	}
	return ""
}

// examine reports gateways that do not run, and a load balancer that is missing or has no address.
func (g *gatewayFacts) examine(l *problemList, replicas int, at installed.Target) {
	if !g.installed {
		return
	}
	severity := warning
	if g.Available == 0 {
		severity = severe
	}
	switch {
	case replicas == 0:
		l.note(warning, codeGatewayPod, "at least one gateway", "Deployment "+gatewayName+" is scaled to zero",
			at.ViaChart("", at.Federator("install", "--gateway-replicas 2")))
	case g.Refusal != "":
		l.note(severity, codeGatewayPod, fmt.Sprintf("%d pods of Deployment %s", replicas, gatewayName),
			g.Refusal, "see "+at.KubectlInNamespace("describe deployment "+gatewayName))
	}
	for _, p := range g.unready {
		l.note(severity, codeGatewayPod, "pod "+p.Name+" ready", cmp.Or(p.waitingFor(), "it is not ready"),
			"see "+at.KubectlInNamespace("describe pod "+p.Name)+" and "+at.KubectlInNamespace("logs "+p.Name+" --all-containers"))
	}
	switch {
	case g.hostPort: // needs no load balancer
	case !g.hasBalancer:
		l.note(severe, codeNoBalancer, "Service "+gatewayName+" of type LoadBalancer",
			"none, so other networks cannot reach the gateways", at.Reinstall())
	case g.balancerLacks != "":
		l.note(severe, codeBalancerPending, "Service "+gatewayName+" with an external address", "its load balancer has yet to "+g.balancerLacks,
			"see "+at.KubectlInNamespace("describe service "+gatewayName)+"; a cluster without a load balancer controller needs "+at.ExposeSetting("hostport"))
	}
}

// hasUnusedBalancer finds a load balancer that the gateways no longer use, whoever applied it. omitted
// is true if the cluster was installed without gateways.
func (g *gatewayFacts) hasUnusedBalancer(ctx context.Context, c *laptop.Cluster, omitted bool) bool {
	movedToHostPorts := g.hostPort && g.Finished
	if !omitted && !movedToHostPorts {
		return false
	}
	s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, gatewayName, metav1.GetOptions{})
	return err == nil && s.Spec.Type == corev1.ServiceTypeLoadBalancer && s.DeletionTimestamp == nil
}

// stopGateways scales the gateways of a cluster that leaves the federation to zero. A failure is only reported, because the
// gateways get no traffic anyway once their region is removed.
func stopGateways(ctx context.Context, c *laptop.Cluster, progress func(string)) {
	if Installed(ctx, c).GatewayReplicas == 0 {
		return
	}
	names, _ := keptname.List(ctx, c.Core, "")
	_ = keptname.RemoveKeys(ctx, c.Core, names) // a held name leads through the gateways; a later step repeats this, and reports errors
	progress("stopping the gateways of " + c.Context)
	_, err := c.Core.AppsV1().Deployments(c.Namespace).Patch(ctx, gatewayName, types.MergePatchType,
		[]byte(`{"spec":{"replicas":0}}`), metav1.PatchOptions{FieldManager: fieldManager})
	if err != nil {
		progress("the gateways keep running: " + err.Error() + "; to stop them: " + installed.TargetOf(c).KubectlInNamespace("scale deployment "+gatewayName+" --replicas=0"))
	}
}

func awaitDrained(ctx context.Context, c *laptop.Cluster, progress func(string)) error {
	return poll(ctx, func(ctx context.Context) (string, error) {
		list, err := c.Core.CoreV1().Pods(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: gatewaySelector})
		if err != nil || len(list.Items) == 0 {
			return "", err
		}
		return "the gateways to drain", nil
	}, progress)
}
