package keeping

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// AdmitOtherClusters says what to do about the results of [Firewall.Drops].
const AdmitOtherClusters = "admit the other clusters' pod ranges with an ipBlock, or across networks the gateways in federator's namespace"

// Firewall has the NetworkPolicies of a cluster, as far as the user may read them.
type Firewall struct {
	cluster  *laptop.Cluster
	policies []networkingv1.NetworkPolicy
	// gateways is the namespace of the cluster's gateways to other networks, or "".
	gateways string
}

// ReadFirewall reads the policies of all namespaces, or else those of one.
func ReadFirewall(ctx context.Context, c *laptop.Cluster, namespace string) *Firewall {
	f := &Firewall{cluster: c}
	for _, namespace := range []string{"", namespace} {
		if list, err := c.Core.NetworkingV1().NetworkPolicies(namespace).List(ctx, metav1.ListOptions{}); err == nil {
			f.policies = slices.DeleteFunc(list.Items, func(p networkingv1.NetworkPolicy) bool { return p.Namespace == c.Namespace })
			break
		}
	}
	if _, err := c.Core.AppsV1().Deployments(c.Namespace).Get(ctx, "federator-gateway", metav1.GetOptions{}); err == nil {
		f.gateways = c.Namespace
	}
	return f
}

// Drops names the policies that would drop the calls to a Service once they go to another cluster, one sentence each.
func (f *Firewall) Drops(ctx context.Context, namespace, name string) []string {
	if len(f.policies) == 0 {
		return nil
	}
	core := f.cluster.Core.CoreV1()
	service, err := core.Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil || !keptname.SelectsPods(service) {
		return nil
	}
	pod := labels.Set(keptname.OwnSelector(service))
	if list, err := core.Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: pod.String(), Limit: 1}); err == nil && len(list.Items) > 0 {
		pod = list.Items[0].Labels
	}
	return f.drops(service, pod)
}

// drops looks for rules that admit only pods, because no pod selector matches a pod of another cluster. It trusts any ipBlock.
func (f *Firewall) drops(service *corev1.Service, pod labels.Set) (found []string) {
	isolating, isOpen := "", false
	for _, p := range f.policies {
		policy := "NetworkPolicy " + p.Namespace + "/" + p.Name + " in " + f.cluster.Context
		if p.Namespace == service.Namespace && matches(&p.Spec.PodSelector, pod) && slices.Contains(p.Spec.PolicyTypes, networkingv1.PolicyTypeIngress) {
			isolating = cmp.Or(isolating, policy)
			for _, rule := range p.Spec.Ingress {
				isOpen = isOpen || f.admitsOthers(rule.From) && admitsPort(rule.Ports, service)
			}
		}
		isOwnPod := func(peer networkingv1.NetworkPolicyPeer) bool {
			inNamespace := peer.NamespaceSelector == nil && p.Namespace == service.Namespace || selectsNamespace(peer, service.Namespace)
			return peer.IPBlock == nil && inNamespace && (peer.PodSelector == nil || matches(peer.PodSelector, pod))
		}
		var toOwn, toOthers bool
		for _, rule := range p.Spec.Egress {
			toOwn = toOwn || slices.ContainsFunc(rule.To, isOwnPod) && admitsPort(rule.Ports, service)
			toOthers = toOthers || f.admitsOthers(rule.To) && admitsPort(rule.Ports, service)
		}
		if toOwn && !toOthers {
			found = append(found, fmt.Sprintf("%s lets its pods call %s only in their own cluster", policy, service.Name))
		}
	}
	if isolating != "" && !isOpen {
		found = append(found, fmt.Sprintf("%s drops the calls of other clusters to %s", isolating, service.Name))
	}
	return found
}

func (f *Firewall) admitsOthers(peers []networkingv1.NetworkPolicyPeer) bool {
	return len(peers) == 0 || slices.ContainsFunc(peers, func(peer networkingv1.NetworkPolicyPeer) bool {
		return peer.IPBlock != nil || f.gateways != "" && selectsNamespace(peer, f.gateways)
	})
}

// admitsPort reports whether a rule may admit a port of the Service. It does not compare a name with a number.
func admitsPort(ports []networkingv1.NetworkPolicyPort, service *corev1.Service) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool {
		return slices.ContainsFunc(service.Spec.Ports, func(own corev1.ServicePort) bool {
			return p.Port == nil || p.EndPort != nil || p.Port.Type != own.TargetPort.Type || *p.Port == own.TargetPort
		})
	})
}

func selectsNamespace(peer networkingv1.NetworkPolicyPeer, name string) bool {
	return matches(peer.NamespaceSelector, labels.Set{corev1.LabelMetadataName: name})
}

// matches is false for a nil selector.
func matches(selector *metav1.LabelSelector, set labels.Set) bool {
	s, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && s.Matches(set)
}
