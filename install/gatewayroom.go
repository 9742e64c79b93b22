package install

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kube/laptop"
)

// addedGateways returns how many east-west gateway pods the installation would add. [Unschedulable] checks that they fit.
func (t *installTarget) addedGateways(f *Facts) int { return max(0, t.gateways-f.GatewayReplicas) }

// addsGateway reports whether the installation adds gateway pods, or switches them between a load balancer and host ports.
func (t *installTarget) addsGateway(f *Facts) bool {
	return t.addedGateways(f) > 0 || (t.gateways > 0 && t.gatewayBalancer != f.gateway.hasBalancer)
}

// addGatewayUsage adds the new gateways and their load balancer to the needed ResourceQuota, in milli-units.
func (t *installTarget) addGatewayUsage(needed map[corev1.ResourceName]int64, f *Facts) {
	if t.gateways == 0 {
		return
	}
	spec := &t.gateway.Spec.Template.Spec
	pods := int64(t.addedGateways(f))
	for _, c := range spec.Containers {
		needed[corev1.ResourceLimitsMemory] += pods * c.Resources.Limits.Memory().MilliValue()
	}
	for name, perPod := range requestsOf(spec) {
		needed[name] += pods * perPod
		needed["requests."+name] += pods * perPod
	}
	if t.gatewayBalancer && !f.gateway.hasBalancer {
		needed[corev1.ResourceServicesLoadBalancers] += oneObject
	}
}

func (t *installTarget) examineGatewayNodes(ctx context.Context, c *laptop.Cluster, l *problemList, nodes []corev1.Node) {
	if t.gateways == 0 || t.gatewayBalancer {
		return
	}
	spec := t.gateway.Spec.Template.Spec
	if d, err := c.Core.AppsV1().Deployments(c.Namespace).Get(ctx, gatewayName, metav1.GetOptions{}); err == nil {
		// Install keeps the tolerations and the node selector that the user has added to an existing Deployment.
		spec.Tolerations, spec.NodeSelector = d.Spec.Template.Spec.Tolerations, d.Spec.Template.Spec.NodeSelector
	}
	var reasons []string
	for i := range nodes {
		if reason := whyUnschedulableOn(&nodes[i], &spec); reason != "" {
			reasons = append(reasons, nodes[i].Name+" "+reason)
		}
	}
	usableNodes := len(nodes) - len(reasons)
	if usableNodes >= t.gateways {
		return
	}
	severity, action := severe, "add nodes"
	if usableNodes > 0 {
		action += fmt.Sprintf(", or pass --gateway-replicas %d", usableNodes)
	}
	if autoscales(ctx, c, nodes) {
		severity, action = warning, "no action is needed if the cluster's autoscaler adds nodes; otherwise "+action
	} else {
		action += skipCheckHint
	}
	l.note(severity, codeNodes, fmt.Sprintf("a node for each of %d gateways, because they use a host port", t.gateways),
		fmt.Sprint(usableNodes, parenthesized(brief.List(reasons, 5))), action)
}
