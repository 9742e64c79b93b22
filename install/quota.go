package install

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

const oneObject = 1000 // one pod or Service in the milli-units of Quantity.MilliValue, in which all usage is counted

// examineQuotas reports, before an installation, a ResourceQuota that would refuse its new pods or load balancers.
func (t *installTarget) examineQuotas(ctx context.Context, c *laptop.Cluster, l *problemList, f *Facts) {
	quotas, err := c.Core.CoreV1().ResourceQuotas(c.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return
	}
	needed := t.quotaUsage(f)
	for _, q := range quotas.Items {
		if len(q.Spec.Scopes) > 0 || q.Spec.ScopeSelector != nil {
			continue // a scoped quota may not apply to these pods
		}
		if _, limited := q.Spec.Hard[corev1.ResourceLimitsCPU]; limited && !f.Installed && !hasLimitRange(ctx, c) {
			l.note(severe, codeQuota, "ResourceQuota "+q.Name+" to allow pods without a CPU limit",
				"it limits limits.cpu, and the namespace has no LimitRange with a default",
				"create such a LimitRange, or remove that limit: "+f.at().KubectlInNamespace("edit resourcequota "+q.Name)+skipCheckHint)
		}
		var exceeded []string
		for _, name := range slices.Sorted(maps.Keys(needed)) {
			hard, limited := q.Spec.Hard[name]
			used := q.Status.Used[name]
			if limited && needed[name] > 0 && hard.MilliValue()-used.MilliValue() < needed[name] {
				exceeded = append(exceeded, fmt.Sprintf("%s (%s of %s used)", name, &used, &hard))
			}
		}
		if len(exceeded) > 0 {
			expected := fmt.Sprintf("ResourceQuota %s to allow %d replicas", q.Name, t.replicas)
			if t.gateways > 0 {
				expected += fmt.Sprintf(" and %d gateways", t.gateways)
			}
			l.note(severe, codeQuota, expected, "too little "+strings.Join(exceeded, ", "),
				"raise it: "+f.at().KubectlInNamespace("edit resourcequota "+q.Name)+skipCheckHint)
		}
	}
}

func hasLimitRange(ctx context.Context, c *laptop.Cluster) bool {
	list, err := c.Core.CoreV1().LimitRanges(c.Namespace).List(ctx, metav1.ListOptions{})
	return err != nil || len(list.Items) > 0 // if they are unreadable, assume that there is one
}

// quotaUsage is what the installation adds to the usage of a quota, in thousandths.
func (t *installTarget) quotaUsage(f *Facts) map[corev1.ResourceName]int64 {
	spec := &t.set.Spec.Template.Spec
	pods := int64(t.replicas - len(f.Pods))
	needed := map[corev1.ResourceName]int64{corev1.ResourceLimitsMemory: pods * spec.Containers[0].Resources.Limits.Memory().MilliValue()}
	for name, perPod := range requestsOf(spec) {
		needed[name], needed["requests."+name] = pods*perPod, pods*perPod
	}
	if t.expose == string(pod.BySharedLoadBalancer) && !f.balancers().usesSharedBalancer() { // the shared Service is new
		needed[corev1.ResourceServicesLoadBalancers] = oneObject
	}
	if t.expose == string(pod.ByLoadBalancer) {
		const perReplica = 2 // one for TCP, and one for gossip over UDP
		needed[corev1.ResourceServicesLoadBalancers] = oneObject * int64(perReplica*t.replicas-len(f.Balancers))
	}
	t.addGatewayUsage(needed, f)
	return needed
}
