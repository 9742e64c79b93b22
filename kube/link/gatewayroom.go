package link

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/laptop"
)

var (
	codeNodes = problem.DeclareForCluster("nodes", problem.Error|problem.Warning, "Too few nodes have room",
		"The pods [would never start](#scheduling-checks), because too few nodes can run them.")
	codeStorage = problem.DeclareForCluster("storage", problem.Error, "No storage is available",
		"The pods [would never start](#scheduling-checks), because they get no volumes.")
	codeQuota = problem.DeclareForCluster("quota", problem.Error, "Quota would reject the pods",
		"The pods [would never start](#scheduling-checks), because of a ResourceQuota.")
	codeNoPrometheusOperator = problem.DeclareForCluster("no-prometheus-operator", problem.Error, "Prometheus Operator is missing",
		"`--service-monitor` was passed, but the cluster has no ServiceMonitor kind.")
)

func (t *installTarget) addedGateways(f *Facts) int { return max(0, t.gateways-f.GatewayReplicas) }

// addsGateway reports whether the installation adds gateways, or changes how they are exposed.
func (t *installTarget) addsGateway(f *Facts) bool {
	return t.addedGateways(f) > 0 || t.gateways > 0 && t.gatewayBalancer != f.gateway.hasBalancer
}

// addGatewayUsage adds the new gateways and their load balancer to the usage of a quota, in thousandths.
func (t *installTarget) addGatewayUsage(needed map[corev1.ResourceName]int64, f *Facts) {
	if t.gateways == 0 {
		return
	}
	spec := &t.gateway.Spec.Template.Spec
	pods := int64(t.addedGateways(f))
	for _, c := range spec.Containers {
		needed[corev1.ResourceLimitsMemory] += pods * c.Resources.Limits.Memory().MilliValue()
	}
	for name, each := range requestsOf(spec) {
		needed[name] += pods * each
		needed["requests."+name] += pods * each
	}
	if t.gatewayBalancer && !f.gateway.hasBalancer {
		needed[corev1.ResourceServicesLoadBalancers] += oneObject
	}
}

// examineGatewayNodes reports that there are fewer nodes than gateways with a host port.
func (t *installTarget) examineGatewayNodes(ctx context.Context, c *laptop.Cluster, l *problemList, nodes []corev1.Node) {
	if t.gateways == 0 || t.gatewayBalancer {
		return
	}
	spec := t.gateway.Spec.Template.Spec
	if d, err := c.Core.AppsV1().Deployments(c.Namespace).Get(ctx, gatewayName, metav1.GetOptions{}); err == nil { // install keeps what the user has added
		spec.Tolerations, spec.NodeSelector = d.Spec.Template.Spec.Tolerations, d.Spec.Template.Spec.NodeSelector
	}
	var reasons []string
	for i := range nodes {
		if reason := whyUnschedulableOn(&nodes[i], &spec); reason != "" {
			reasons = append(reasons, nodes[i].Name+" "+reason)
		}
	}
	room := len(nodes) - len(reasons)
	if room >= t.gateways {
		return
	}
	severity, action := severe, "add nodes"
	if room > 0 {
		action += fmt.Sprintf(", or pass --gateway-replicas %d", room)
	}
	if autoscales(ctx, c, nodes) {
		severity, action = warning, "no action is needed if the cluster's autoscaler adds nodes; otherwise "+action
	} else {
		action += skipCheckHint
	}
	l.note(severity, codeNodes, fmt.Sprintf("a node for each of %d gateways, because they use a host port", t.gateways), fmt.Sprint(room, parenthesized(brief.List(reasons, 5))), action)
}
